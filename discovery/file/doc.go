// Package file reads the peers from a YAML or JSON file, such as a mounted ConfigMap:
//
//	file:///etc/etcdinit/peers.yaml
//
// README.md has the format and the errors.
package file
