package inspect

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	core "k8s.io/api/core/v1"
)

func TestSuspectsNeedOnePodForEachMember(t *testing.T) {
	t.Parallel()
	pods := []*core.Pod{{Name: "a"}, {Name: "b"}, {Name: "c", Status: core.PodStatus{PodIP: "192.0.2.1"}}}
	for name, test := range map[string]struct {
		verdict string
		first   Member
	}{
		"another pod has its old address": {
			verdict: verdictOneDiffers, first: Member{Name: "a", Standing: standingDiffers, PeerURLs: []string{"http://192.0.2.1:2380"}},
		},
		"two members match one pod":      {verdict: verdictOneDiffers, first: Member{Name: "b", Standing: standingDiffers}},
		"a pod only seems to be removed": {verdict: verdictAllAgree, first: Member{Name: "other"}},
	} {
		test.first.ID = "1"
		members := []Member{test.first, {Name: "b", ID: "2"}, {Name: "c", ID: "3"}}
		report := Report{Voters: 3, Members: members, Comparison: &Comparison{Verdict: test.verdict}}
		suspects, err := AlarmCheck{AskedIn: "b", Report: report}.Suspects(pods)
		assert.ErrorContains(t, err, "cannot tell which pod", name)
		assert.Empty(t, suspects, name)
	}
}

func TestRemovedMemberIsNoSuspectBesideALearner(t *testing.T) {
	t.Parallel()
	pods := []*core.Pod{{Name: "a"}, {Name: "b"}, {Name: "c"}, {Name: "d"}, {Name: "removed"}}
	voters := []Member{{Name: "a", ID: "1"}, {Name: "b", ID: "2"}, {Name: "c", ID: "3"}}
	check := AlarmCheck{AskedIn: "a", Report: Report{Voters: 3, Members: voters, Comparison: &Comparison{Verdict: verdictAllAgree}}}
	suspects, err := check.Suspects(pods)
	require.NoError(t, err)
	assert.Equal(t, pods[3:], suspects)

	check.Report.Members = append(check.Report.Members, Member{Name: "d", ID: "4", Role: "learner"})
	suspects, err = check.Suspects(pods)

	require.ErrorContains(t, err, "a learner may have wrong data")
	assert.Empty(t, suspects)
}

func TestHashesShowVoterAtAnotherRevision(t *testing.T) {
	t.Parallel()
	report := Report{Members: []Member{{Name: "a", Hash: "7"}, {Name: "b", Standing: standingDiffers}, {Name: "c", Role: "learner"}}}
	assert.Equal(t, "\n  a  hash 7\n  b  another revision  <- differs", report.Hashes())
}
