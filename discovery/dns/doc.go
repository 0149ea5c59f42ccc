// Package dns finds peers by the addresses of one name, such as a headless service or a
// round-robin name. Each address is one member:
//
//	dns://etcd.example.org:2380
//
// README.md has the options and the errors.
package dns
