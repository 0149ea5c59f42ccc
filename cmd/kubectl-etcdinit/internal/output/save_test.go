package output

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestSkippedSaveHasStoredNoSnapshot(t *testing.T) {
	t.Parallel()
	for note, want := range map[string]bool{
		"The snapshot was saved from etcd-0, which has the majority's data.": true,
		"No new snapshot was saved, because that one is recent.":             false,
	} {
		asText := Log{Text: note + "\n\nsee: status 40, reason backup-voters-differ"}
		assert.Equal(t, want, asText.HasStoredSnapshot(), note)
		asJSON := Log{Entries: []Entry{{Reason: "backup-voters-differ", Details: []string{note}}}}
		assert.Equal(t, want, asJSON.HasStoredSnapshot(), note)
	}
}
