package dbcopy

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/etcdinit/etcdinit/internal/etcd/etcdclient"
)

func TestNeededCopyHasNoSizeLimit(t *testing.T) {
	t.Parallel()
	large := etcdclient.Status{Leader: 1, Version: "3.6.1", DBSize: leaderDB + 1}
	leader := Donor{ID: 1, Status: large}
	follower := Donor{ID: 2, Status: large}
	o := Options{Needed: true}

	donor, err := o.chooseDonor([]Donor{leader, follower}, 2)
	require.NoError(t, err)
	assert.Equal(t, follower, donor)

	donor, err = o.chooseDonor([]Donor{leader}, 1)
	require.NoError(t, err)
	assert.Equal(t, leader, donor)
}
