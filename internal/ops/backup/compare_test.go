package backup

import (
	"context"
	"errors"
	"io"
	"testing"
	"testing/iotest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/etcdinit/etcdinit/internal/etcd/etcdclient"
	"github.com/etcdinit/etcdinit/internal/etcd/keyhash"
	"github.com/etcdinit/etcdinit/internal/report/exit"
)

func TestSaveComparesTheVoters(t *testing.T) {
	const unknown, earlier = "it is unknown whose is wrong", "an earlier run found"
	denied := &etcdclient.Error{Reason: etcdclient.Denied, What: "ask", Err: errors.New("permission denied")}
	down := &etcdclient.Error{Reason: etcdclient.Unreachable, What: "ask", Err: errors.New("refused")}
	broken := func(context.Context) io.Reader { return iotest.ErrReader(errors.New("connection reset")) }
	for _, tt := range []struct {
		name    string
		change  func(w *world)
		source  string
		failure string // words of the error; empty if there is none
		keeps   bool   // whether the older snapshot stays
	}{
		{name: "all agree", change: func(*world) {}, source: "b"},
		{name: "a wrong value on the source", change: func(w *world) { w.b.hash = 1 }, source: "c", failure: "members remove --endpoints=a,c 2"},
		{name: "a wrong value on the leader", change: func(w *world) { w.a.hash = 1 }, source: "b", failure: "the data of a differs"},
		{name: "a lost write", change: func(w *world) { w.b.status.Revision-- }, source: "c", failure: "the data of b differs"},
		{name: "an extra write", change: func(w *world) { w.b.status.Revision++ }, source: "c", failure: "of b differs", keeps: true},
		{name: "in a pod", change: func(w *world) { w.b.hash, w.Commands.Pod = 1, true }, source: "c", failure: "kubectl etcdinit replace"},
		{name: "no majority", change: func(w *world) { w.a.hash, w.b.hash = 1, 2 }, source: "b", failure: unknown, keeps: true},
		{name: "a tie", change: func(w *world) { w.b.hash, w.c.err = 1, down }, source: "b", failure: unknown, keeps: true},
		{
			name:   "a tie prefers the higher revision",
			change: func(w *world) { w.b.status.Revision, w.c.err = 69, down }, source: "a", failure: unknown, keeps: true,
		},
		{
			name:   "only the outvoted voter sends a snapshot",
			change: func(w *world) { w.b.hash, w.a.stream, w.c.stream = 1, broken, broken },
			source: "b", failure: "may have wrong data", keeps: true,
		},
		{name: "a hash fails", change: func(w *world) { w.b.hash, w.c.hashErr = 1, down }, source: "b"},
		{name: "a voter is down", change: func(w *world) { w.c.err = down }, source: "b"},
		{
			name:   "a voter is down after a difference",
			change: func(w *world) { w.VotersDiffered, w.c.err = true, down }, source: "b", failure: earlier, keeps: true,
		},
		{
			name:   "a hash fails after a difference",
			change: func(w *world) { w.VotersDiffered, w.c.hashErr = true, down }, source: "b", failure: earlier, keeps: true,
		},
		{
			name:   "a large database after a repair",
			change: func(w *world) { w.VotersDiffered, w.c.status.DBSizeInUse = true, keyhash.SizeLimit+1 }, source: "b",
		},
		{
			name:   "no permission to hash after a repair",
			change: func(w *world) { w.VotersDiffered, w.c.hashErr = true, denied }, source: "b",
		},
	} {
		inBubble(t, tt.name, func(t *testing.T, w *world) {
			w.Policy.Keep = 1
			older := w.addSnapshot(time.Hour, clusterID, 1)
			for name, m := range w.members {
				m.status.Endpoint = name
			}
			tt.change(w)

			result, err := Save(t.Context(), w.Options)

			require.NotNil(t, result, "no snapshot was saved: %v", err)
			assert.Equal(t, tt.source, result.Member)
			assert.Equal(t, tt.failure != "", result.Comparison.Differ)
			if tt.keeps {
				w.wantFiles(older, result.File.Name)
			} else {
				w.wantFiles(result.File.Name)
			}
			if tt.failure == "" {
				assert.NoError(t, err)
				return
			}
			assert.Equal(t, exit.Unusable, exit.Of(err))
			assert.Equal(t, exit.ReasonBackupVotersDiffer, exit.ReasonOf(err))
			assert.Contains(t, exit.Describe(err).Text(), tt.failure)
		})
	}
}

// The survey's status of b is old by the time that the others have answered.
func TestNewWritesDoNotHideLostKeys(t *testing.T) {
	inBubble(t, "writes", func(t *testing.T, w *world) {
		w.b.status.Revision, w.b.writes = 1, 10

		result, _ := Save(t.Context(), w.Options) // The comparison may also find the difference.

		require.NotNil(t, result)
		assert.NotEqual(t, "b", result.Member)
	})
}

// An earlier snapshot of a member with an extra write has a higher revision than the majority.
func TestDifferenceIsReportedBeforeItsConsequences(t *testing.T) {
	inBubble(t, "extra write", func(t *testing.T, w *world) {
		w.RequireRestorable = true
		w.b.status.Revision = 5000
		w.addSnapshot(48*time.Hour, clusterID, 5000)

		result, err := Save(t.Context(), w.Options)

		assert.Equal(t, exit.ReasonBackupVotersDiffer, exit.ReasonOf(err))
		assert.Equal(t, No, result.Restorable)
	})
}

func TestNoSkipAfterADifference(t *testing.T) {
	inBubble(t, "recent", func(t *testing.T, w *world) {
		w.Policy.MinAge = time.Hour
		w.VotersDiffered = true
		w.addSnapshot(time.Minute, clusterID, 1)

		result := w.save()

		assert.False(t, result.Skipped)
		assert.Equal(t, keyhash.AllAgree, result.Comparison.Verdict)
	})
}

func TestRunsThatHashNothing(t *testing.T) {
	for name, change := range map[string]func(*world){
		"skipped": func(w *world) {
			w.Policy.MinAge = time.Hour
			w.addSnapshot(time.Minute, clusterID, 1)
		},
		"large": func(w *world) { w.c.status.DBSizeInUse = keyhash.SizeLimit + 1 },
	} {
		inBubble(t, name, func(t *testing.T, w *world) {
			change(w)
			w.save()
			assert.Zero(t, w.a.hashed+w.b.hashed+w.c.hashed)
		})
	}
}
