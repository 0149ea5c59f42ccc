package etcdconf

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// Removing the setting would only end the warning, because a member with data has stored that URL.
func TestAdvertisedWildcardIsNotToBeRemoved(t *testing.T) {
	c, err := Load("", []Flag{{Name: "data-dir", Value: t.TempDir()}, {Name: "advertise-client-urls", Value: "http://0.0.0.0:2379"}}, nil)
	require.NoError(t, err)
	assert.Contains(t, c.Warnings, "flag --advertise-client-urls is http://0.0.0.0:2379, which other hosts cannot connect to")
}
