package diagnosis

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/etcdinit/etcdinit/internal/start/barrier"
)

// The members with data may all be down, and copying a new node's CA over theirs would lock out every client.
func TestOwnCAHintKeepsTheFilesOfMembersWithData(t *testing.T) {
	_, hint := certificateProblem(barrier.CauseUnknownAuthority)
	assert.Contains(t, hint, "copy one set of files everywhere (that of a member with data")
}
