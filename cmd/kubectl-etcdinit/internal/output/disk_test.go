package output

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestDiskStates(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		disk                        Disk
		hasData, isIntact, isUsable bool
		text                        string
	}{
		{disk: Disk{}, text: "could not be read"},
		{disk: Disk{Kind: DiskEmpty}, text: "is empty"},
		{disk: Disk{Kind: DiskEmpty, Rebirth: "/new"}, hasData: true, text: "has committed"},
		{disk: Disk{Kind: DiskValid, Rebirth: "/new"}, hasData: true, text: "has committed"},
		{disk: Disk{Kind: DiskValid, Pending: true}, hasData: true, text: "has not started"},
		{disk: Disk{Kind: DiskDamaged}, hasData: true, text: "is damaged"},
		{disk: Disk{Kind: DiskValid, CrashesEtcd: true}, hasData: true, isIntact: true, text: "keeps crashing"},
		{disk: Disk{Kind: DiskValid}, hasData: true, isIntact: true, isUsable: true, text: "is intact"},
		{disk: Disk{Kind: DiskInUse}, hasData: true, isIntact: true, isUsable: true, text: "is intact"},
	} {
		assert.Equal(t, test.hasData, test.disk.HasData(), test.text)
		assert.Equal(t, test.isIntact, test.disk.IsIntact(), test.text)
		assert.Equal(t, test.isUsable, test.disk.IsUsable(), test.text)
		assert.Contains(t, test.disk.String(), test.text)
	}
}
