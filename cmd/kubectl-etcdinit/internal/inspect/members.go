package inspect

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	core "k8s.io/api/core/v1"

	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/console"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/kube"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/lists"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/output"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/podspec"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/podstate"
)

const (
	// QuorumPatience is how long to keep asking the members. It outlasts a DNS cache that has a restarted pod's old address.
	QuorumPatience = 45 * time.Second
	// RetryPause is the time between two such requests, each of which adds a container to a pod.
	RetryPause = 5 * time.Second

	membersTimeout = "20s"
)

// Report is the output of etcdinit members.
type Report struct {
	ClusterID    string
	ClusterError string
	Voters       int
	Members      []Member
	Alarms       []Finding
	NotCompared  string      // why the voters' values were not compared, or ""
	Comparison   *Comparison // nil without a CORRUPT alarm, and from an etcdinit before v1.21.0
}

// Finding is a problem of the whole cluster.
type Finding struct{ Message string }

// Member is one row of a Report.
type Member struct {
	Name, MemberName string
	ID               string
	Role             string
	Standing, Why    string
	PeerURLs         []string
	Hash             string // of its keys; set only with an alarm or a difference
}

// IsLearner reports whether the member does not vote yet.
func (m Member) IsLearner() bool { return m.Role == "learner" }

// IsHealthyVoter reports whether the member counts for the quorum, and is not known to have wrong data.
func (m Member) IsHealthyVoter() bool { return m.Standing == "same" && m.Role != "" && !m.IsLearner() }

// runsIn reports whether the member's name or address is that of the pod.
func (m Member) runsIn(p *core.Pod) bool {
	return m.Name == p.Name || m.MemberName == p.Name || slices.ContainsFunc(m.PeerURLs, func(text string) bool {
		peer, err := url.Parse(text)
		if err != nil {
			return false
		}
		firstLabel, _, _ := strings.Cut(peer.Hostname(), ".")
		return firstLabel == p.Name || peer.Hostname() == p.Status.PodIP
	})
}

// MemberIn returns the pod's member, or the zero value.
func (r Report) MemberIn(p *core.Pod) Member {
	if i := slices.IndexFunc(r.Members, func(m Member) bool { return m.runsIn(p) }); i >= 0 {
		return r.Members[i]
	}
	return Member{}
}

// HasRemoved reports whether the cluster is known not to list the member of the pod, whose volume is d.
func (r Report) HasRemoved(p *core.Pod, d output.Disk) bool {
	if d.MemberID != "" {
		return !slices.ContainsFunc(r.Members, func(m Member) bool { return m.ID == d.MemberID })
	}
	return r.MemberIn(p).Standing == standingUnlisted
}

// Members runs etcdinit members in a pod. It asks again if a DNS cache may have made the request fail.
func Members(ctx context.Context, c *kube.Cluster, pod string) (Report, error) {
	for {
		p := c.Pod(pod)
		mayRetry := podstate.IsReady(p) && podstate.MayHaveStaleAddress(p)
		report, err := runMembers(ctx, c, pod, membersTimeout)
		if err == nil || !mayRetry {
			return report, err
		}
		select {
		case <-ctx.Done():
			return Report{}, err
		case <-time.After(RetryPause):
		}
	}
}

func runMembers(ctx context.Context, c *kube.Cluster, pod, timeout string) (report Report, err error) {
	o, err := c.RunInPod(ctx, pod, kube.PodCommand{Args: []string{"members", "--output=json"}, Adjust: kube.WithSetting("timeout", timeout)})
	switch {
	case err != nil:
	case o.Status != 0 && o.Status != output.StatusDisagree: // With StatusDisagree, the report shows the problems.
		err = o.Err()
	default:
		err = o.Decode(&report)
	}
	if report.ClusterError != "" {
		err = errors.New(console.OneLine(report.ClusterError))
	}
	if err != nil {
		return Report{}, fmt.Errorf("cannot ask the members from %s: %w", pod, err)
	}
	return report, nil
}

// RunningClusterID returns the ID of the cluster that runs on one of the disks, or "" if that is unknown.
func RunningClusterID(ctx context.Context, c *kube.Cluster, disks []output.Disk) string {
	for _, d := range lists.Filter(disks, func(d output.Disk) bool { return d.Kind == output.DiskInUse }) {
		if report, err := Members(ctx, c, d.Pod); err == nil {
			return report.ClusterID
		}
	}
	return ""
}

// UnhealthyError lists the problems of the members other than the pod's. An alarm makes a member unhealthy too.
func (r Report) UnhealthyError(p *core.Pod) error {
	lines := []string{"too few of the other members are healthy for a quorum\n"}
	for _, m := range lists.Filter(r.Members, func(m Member) bool { return !m.IsHealthyVoter() && !m.runsIn(p) }) {
		lines = append(lines, "  "+console.OneLine(m.Name+": "+cmp.Or(m.Why, m.Standing)))
	}
	return errors.New(strings.TrimSpace(strings.Join(lines, "\n")))
}

// HasQuorumWithout reports whether the healthy voters are a majority without the members of the leaving pods.
func (r Report) HasQuorumWithout(leaving []*core.Pod, otherReadyPods int) bool {
	others := len(lists.Filter(r.Members, func(m Member) bool { return m.IsHealthyVoter() && !slices.ContainsFunc(leaving, m.runsIn) }))
	for _, p := range leaving {
		isIdentified := slices.ContainsFunc(r.Members, func(m Member) bool { return m.runsIn(p) })
		// Its member may be among those that were counted, even if its node does not respond to Kubernetes.
		if s := podspec.FindStarter(&p.Spec); !isIdentified && s != nil && podstate.IsRunning(p, s.Etcd.Name) {
			others--
		}
	}
	return min(others, otherReadyPods) > r.Voters/2
}
