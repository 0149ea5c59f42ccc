// Package srv finds peers by DNS SRV records, like etcd's --discovery-srv, but returns all of
// them or none:
//
//	srv://example.org
//
// README.md has the options and the errors.
package srv
