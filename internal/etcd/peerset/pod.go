package peerset

import (
	"cmp"

	"github.com/etcdinit/etcdinit/discovery"
	"github.com/etcdinit/etcdinit/internal/base/podname"
	"github.com/etcdinit/etcdinit/internal/base/smallfile"
)

// ReadPod returns the name that the kubelet has given this pod, or the zero value if there is none.
func (o *Options) ReadPod() podname.Pod {
	file, err := smallfile.Read(cmp.Or(o.HostsFile, "/etc/hosts"))
	if err != nil {
		return podname.Pod{}
	}
	return podname.Parse(string(file), o.OwnHostname())
}

// matchSelf is discovery.MatchSelf, except that the name of OwnPod counts more than an address. A cache
// may have this pod's previous address, and its present one under another pod's name.
func (f *Finder) matchSelf(peers []discovery.Peer, local discovery.Local) (int, error) {
	if local.Name != "" {
		return discovery.MatchSelf(peers, local)
	}
	var named []int
	for i, p := range peers {
		if f.OwnPod.IsOwn(p.Host) {
			named = append(named, i)
		}
	}
	if len(named) == 1 {
		return named[0], nil
	}
	self, err := discovery.MatchSelf(peers, local)
	if err == nil && f.OwnPod.IsOtherPod(peers[self].Host) {
		return 0, &discovery.Error{Kind: discovery.NotSelf, Msg: "no peer has this pod's name " + f.OwnPod.Host}
	}
	return self, err
}
