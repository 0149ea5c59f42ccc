package fixcmd

import (
	"testing"

	"github.com/stretchr/testify/assert"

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
