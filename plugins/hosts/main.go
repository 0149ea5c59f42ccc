// Command hosts is an etcdinit discovery plugin that reads the members from a hosts file.
//
// To use it as a starting point for your own plugin, edit the name, description and parameters in
// main, and replace the lookup in discover. plugins/README.md describes the plugin contract.
package main

import (
	"cmp"
	"context"
	"io"
	"os"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/etcdinit/etcdinit/plugins"
)

// maxFileSize is large enough for a hosts file that also serves as a block list.
const maxFileSize = 16 << 20

func main() {
	plugins.Info{
		Name:        "hosts",
		Version:     "1.0.0",
		Description: "members from a hosts file",
		Parameters: []plugins.Parameter{
			{Name: "file", Description: "the hosts file", Default: "/etc/hosts"},
			{Name: "match", Description: "pattern of the members' host names", Default: "etcd-*"},
		},
	}.Main(discover)
}

// discover returns one peer for the first matching name on each line. If a name appears on several
// lines, its peer gets the addresses of all of them.
func discover(_ context.Context, req plugins.Request) ([]plugins.Peer, error) {
	file := cmp.Or(req.Parameters["file"], "/etc/hosts")
	match := cmp.Or(req.Parameters["match"], "etcd-*")
	if _, err := path.Match(match, ""); err != nil {
		return nil, plugins.Configf("match=%s is not a pattern like etcd-*: %v", match, err)
	}
	f, err := os.Open(file)
	if err != nil {
		return nil, plugins.Retryf(5*time.Second, "%v", err)
	}
	defer f.Close()
	data, err := io.ReadAll(io.LimitReader(f, maxFileSize+1))
	if err != nil {
		return nil, err
	}
	if len(data) > maxFileSize {
		return nil, plugins.Configf("%s is too large: the limit is %d MiB", file, maxFileSize>>20)
	}

	var peers []plugins.Peer
	for line := range strings.Lines(string(data)) {
		text, _, _ := strings.Cut(line, "#")
		fields := strings.Fields(text)
		if len(fields) == 0 {
			continue
		}
		at := slices.IndexFunc(fields[1:], func(name string) bool {
			ok, err := path.Match(match, name)
			return ok && err == nil
		})
		if at >= 0 {
			peers = add(peers, fields[1+at], fields[0])
		}
	}
	return peers, nil
}

func add(peers []plugins.Peer, host, addr string) []plugins.Peer {
	for i := range peers {
		if strings.EqualFold(peers[i].Host, host) {
			peers[i].Addrs = append(peers[i].Addrs, addr)
			return peers
		}
	}
	return append(peers, plugins.Peer{Host: host, Addrs: []string{addr}})
}
