package etcdconf

import (
	"testing"

	"github.com/etcdinit/etcdinit/internal/base/etcdversion"
)

func TestTableHasEveryMinor(t *testing.T) {
	for minor := etcdversion.OldestMinor; minor <= etcdversion.NewestMinor; minor++ {
		if _, ok := tablePatches()[minor]; !ok {
			t.Errorf("tablePatches lacks 3.%d", minor)
		}
	}
	if k := allKeys()["data-dir"]; !k.everyMinorHasKey() || k.flagUntil != etcdversion.NewestMinor {
		t.Errorf("keys.txt has the flag data-dir until 3.%d and the key until 3.%d, want 3.%d", k.flagUntil, k.fileUntil, etcdversion.NewestMinor)
	}
}
