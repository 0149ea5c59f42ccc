//go:build kubernetes

package kubernetes

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// TestDeletedPrefix brings keys back from the history through a forwarded port.
func TestDeletedPrefix(t *testing.T) {
	inParallel(t, 1)
	const ns = "deleted-prefix"
	i := newInstallation(t, ns)
	must(t, "kubectl create namespace %s", ns)
	helm(t, ns, "install etcd "+openChart+" --set members=1 "+withAuth(t, ns))
	allReady(t, ns, 1, 3*time.Minute)
	i.writeSecret(t, "password", rootPassword)
	steps := read(t, copyPage)
	// The reader's shell continues after an error. etcdctl rejects asRoot's timeout beside the page's --command-timeout.
	const readersShell = "set +eu +o pipefail; unset ETCDCTL_COMMAND_TIMEOUT\n"
	paste := func(commands string) string { return i.asRoot(t, readersShell+commands) }
	i.asRoot(t, "etcdctl put /app/orders/1 one; etcdctl put /app/orders/2 two; etcdctl del --prefix /app/orders/")

	found := paste(steps.block(t, "deletions"))
	deleted := regexp.MustCompile(`2 "ModRevision" : (\d+)`).FindStringSubmatch(found)
	require.NotNil(t, deleted, found)
	paste("PREFIX=/app/orders/\n" + edit(t, steps.block(t, "from-history"), "REVISION", deleted[1]))
	assert.Contains(t, paste(steps.block(t, "write-back")), "Done")

	assert.Equal(t, []string{"one", "two"}, strings.Fields(i.asRoot(t, "etcdctl get --prefix /app/orders/ --print-value-only")))
}
