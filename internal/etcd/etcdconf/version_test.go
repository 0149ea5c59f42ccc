package etcdconf

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/etcdinit/etcdinit/internal/base/etcdversion"
)

func TestTableHasEveryMinor(t *testing.T) {
	for minor := etcdversion.OldestMinor; minor <= etcdversion.NewestMinor; minor++ {
		if _, ok := tablePatches()[minor]; !ok {
			t.Errorf("tablePatches lacks 3.%d", minor)
		}
	}
	// Without this link, TestTableMatchesNewestParser would be skipped.
	assert.FileExists(t, fmt.Sprintf("../../../tools/pinned/etcd-parsers/go.3.%d.sum", etcdversion.NewestMinor))
}
