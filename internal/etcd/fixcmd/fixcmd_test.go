package fixcmd

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/etcdinit/etcdinit/internal/etcd/etcdconf"
)

func TestFreeQuotaNamesTheDiskToCheck(t *testing.T) {
	t.Parallel()
	for flags, etcd := range map[string]*etcdconf.Config{
		"":                                 {},
		" --data-dir '/my data'":           {DataDir: "/my data"},
		" --data-dir /data --wal-dir /wal": {DataDir: "/data", WALDir: "/wal"},
	} {
		got := Commands{Etcd: etcd}.FreeQuota([]string{"http://a:2379"})
		assert.Equal(t, "etcdinit defrag --compact --endpoints=http://a:2379"+flags, got)
	}
}

func TestNamesThisNode(t *testing.T) {
	t.Parallel()
	for variable, want := range map[string]bool{
		"ETCD_INITIAL_CLUSTER_TOKEN=prod":             false,
		"ETCD_LISTEN_PEER_URLS=http://0.0.0.0:2380":   false,
		"ETCD_LISTEN_PEER_URLS=http://192.0.2.1:2380": true,
		"ETCD_NAME=a": true,
		"ETCD_INITIAL_ADVERTISE_PEER_URLS=http://192.0.2.1:2380": true,
	} {
		etcd, err := etcdconf.Load("", nil, []string{"ETCD_DATA_DIR=/var/lib/etcd", variable})
		require.NoError(t, err)
		assert.Equal(t, want, Commands{Etcd: etcd, Flags: Flags(etcd, nil)}.NamesThisNode(), variable)
	}
	file := &etcdconf.Config{File: "/etc/etcd/etcd.yaml"}
	assert.False(t, Commands{Etcd: file, Flags: Flags(file, []Setting{{Name: "size", Value: "3"}})}.NamesThisNode())
	assert.True(t, Commands{Etcd: file, Flags: Flags(file, []Setting{{Name: "self-name", Value: "a"}})}.NamesThisNode())
}
