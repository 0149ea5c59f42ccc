package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"

	core "k8s.io/api/core/v1"
)

// memberReport is the output of etcdinit members.
type memberReport struct {
	ClusterID    string
	ClusterError string
	Voters       int
	Members      []member
}

type member struct {
	Name, MemberName string
	ID               string
	Role             string
	Standing, Why    string
	PeerURLs         []string
}

func (m member) isLearner() bool { return m.Role == "learner" }

func (m member) isHealthyVoter() bool { return m.Standing == "same" && m.Role != "" && !m.isLearner() }

// runsIn reports whether the member's name or address is that of the pod.
func (m member) runsIn(p *core.Pod) bool {
	return m.Name == p.Name || m.MemberName == p.Name || slices.ContainsFunc(m.PeerURLs, func(text string) bool {
		peer, err := url.Parse(text)
		if err != nil {
			return false
		}
		firstLabel, _, _ := strings.Cut(peer.Hostname(), ".")
		return firstLabel == p.Name || peer.Hostname() == p.Status.PodIP
	})
}

// memberIn returns the pod's member, or the zero value.
func (r memberReport) memberIn(p *core.Pod) member {
	if i := slices.IndexFunc(r.Members, func(m member) bool { return m.runsIn(p) }); i >= 0 {
		return r.Members[i]
	}
	return member{}
}

// askMembers runs etcdinit members in a pod.
func (c *cluster) askMembers(ctx context.Context, pod string) (report memberReport, err error) {
	o, err := c.runInPod(ctx, pod, podCommand{args: []string{"members", "--output=json"}, adjust: withSetting("timeout", "20s")})
	switch {
	case err != nil:
	case o.status != 0 && o.status != statusDisagree: // With statusDisagree, the report shows the problems.
		err = o.err()
	default:
		err = o.decode(&report)
	}
	if err == nil && report.ClusterError != "" {
		err = errors.New(oneLine(report.ClusterError))
	}
	if err != nil {
		return memberReport{}, fmt.Errorf("cannot ask the members from %s: %w", pod, err)
	}
	return report, nil
}

// runningClusterID returns the ID of the cluster that runs on one of the disks, or "" if that is unknown.
func (c *cluster) runningClusterID(ctx context.Context, disks []disk) string {
	for _, d := range filter(disks, func(d disk) bool { return d.Kind == diskInUse }) {
		if report, err := c.askMembers(ctx, d.pod); err == nil {
			return report.ClusterID
		}
	}
	return ""
}

// unhealthyError lists the problems of the members other than the pod's. An alarm makes a member unhealthy too.
func (r memberReport) unhealthyError(p *core.Pod) error {
	lines := []string{"too few of the other members are healthy for a quorum\n"}
	for _, m := range filter(r.Members, func(m member) bool { return !m.isHealthyVoter() && !m.runsIn(p) }) {
		lines = append(lines, "  "+oneLine(m.Name+": "+cmp.Or(m.Why, m.Standing)))
	}
	return errors.New(strings.TrimSpace(strings.Join(lines, "\n")))
}

// hasQuorumWithout reports whether the healthy voters are a majority without the members of the leaving pods.
func (r memberReport) hasQuorumWithout(leaving []*core.Pod, otherReadyPods int) bool {
	others := len(filter(r.Members, func(m member) bool { return m.isHealthyVoter() && !slices.ContainsFunc(leaving, m.runsIn) }))
	for _, p := range leaving {
		isIdentified := slices.ContainsFunc(r.Members, func(m member) bool { return m.runsIn(p) })
		// Its member may be among those that were counted, even if its node does not respond to Kubernetes.
		if s := findStarter(&p.Spec); !isIdentified && s != nil && isRunning(p, s.etcd.Name) {
			others--
		}
	}
	return min(others, otherReadyPods) > r.Voters/2
}
