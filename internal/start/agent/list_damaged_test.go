package agent

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdinit/etcdinit/internal/report/exit"
)

// kubeadm's first node lists only itself in a cluster of any size, so only --size 1 makes it the only member.
func TestAdviceForDamagedDataWithAListOfOne(t *testing.T) {
	t.Parallel()
	n := newLab(t, 1).node(t, "m1")
	list := n.withList(t, "existing", n)
	n.data = n.putData(t, "damaged", n.ipURL())
	// etcd would rebuild the database from an intact log.
	for _, file := range []string{"snap/db", "wal/0000000000000000-0000000000000000.wal"} {
		require.NoError(t, os.Truncate(filepath.Join(n.data, "member", file), 20))
	}

	n.start(t, list).refused(exit.Damaged, "damaged", "if a quorum of the other members is running")
	n.start(t, list, givenSize(1)).refused(exit.Damaged, "damaged", "this is the only member")
}
