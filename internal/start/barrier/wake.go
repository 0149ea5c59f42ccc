package barrier

import "slices"

// Wakeups signals that another round is worthwhile: a peer has announced a change that may decide
// something, this agent has a new proposal, or the directory has changed.
func (b *Barrier) Wakeups() <-chan struct{} { return b.wake }

// wakeIfUseful wakes the agent if a peer has announced a change, and every peer is known to be at
// least as far as this agent. An earlier round would decide nothing, and rounds are costly with many
// members. One released peer is enough, though. For a waiting agent, so is one prepared peer, because
// that peer has seen all members.
func (b *Barrier) wakeIfUseful() {
	if b.machine.State == Released || b.probing {
		return
	}
	mine := progressLevel(b.machine.State, proposalKey(b.machine.proposal()))
	wake := false
	all := true
	for i := range b.machine.peers {
		k := &b.machine.peers[i]
		last := &k.lastProbe.Answer
		seen := k.lastProbe.Kind == Agent
		c, announced := b.announcements[k.member.ID]
		announcedAsFar := announced && progressLevel(c.state, c.proposalKey) >= mine
		all = all && (b.peerLevel(k) >= mine || announcedAsFar)
		changed := !seen || last.Nonce != c.nonce || last.State != c.state || k.lastProbe.proposalKey != c.proposalKey
		if announced && changed {
			wake = true
			if c.state == Released || (c.state == Prepared && b.machine.State == Waiting) {
				all = true
				break
			}
		}
	}
	if wake && all && b.wakeLimit.Allow() {
		signal(b.wake)
	}
}

// progressLevel ranks an agent's progress. The order is waiting, prepared, prepared with a complete proposal,
// committed and released.
func progressLevel(s State, key string) int {
	switch s {
	case Waiting:
		return 1
	case Prepared:
		if key == "-" {
			return 2
		}
		return 3
	case Committed:
		return 4
	case Released:
		return 5
	}
	return 0
}

// peerLevel returns the last known level of a peer. A peer that this agent does not wait for has the
// highest level.
func (b *Barrier) peerLevel(k *peerState) int {
	switch {
	case k.lastProbe.Kind == Etcd, k.committedToMyRoster, slices.Contains(b.machine.Without, k.member.Name):
		return progressLevel(Released, "-")
	case k.lastProbe.Kind == Agent:
		return progressLevel(k.lastProbe.Answer.State, k.lastProbe.proposalKey)
	}
	return 0
}

func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
