// Package http reads the peers from a web server, in the same format as discovery/file, over
// HTTP or HTTPS:
//
//	https://inventory.example.org/etcd/peers.json
//
// README.md has the options and the errors.
package http
