package agent

import (
	"fmt"
	"strings"

	"go.uber.org/zap"

	"github.com/etcdinit/etcdinit/discovery"
	"github.com/etcdinit/etcdinit/internal/base/logonce"
	"github.com/etcdinit/etcdinit/internal/base/phrase"
	"github.com/etcdinit/etcdinit/internal/etcd/peerset"
	"github.com/etcdinit/etcdinit/internal/start/diagnosis"
	"github.com/etcdinit/etcdinit/internal/start/forecast"
)

// protocolLog is the logger for the steps of the barrier. A terminal gets this file's sentences instead.
func (a *agent) protocolLog() *zap.Logger {
	if a.Interactive {
		return zap.NewNop()
	}
	return a.Log
}

// show prints a sentence once, and only on a terminal.
func (a *agent) show(sentence string) {
	if a.Interactive {
		logonce.Info(a.Log, sentence)
	}
}

// showDiscovered names the peers, and this node among them.
func (a *agent) showDiscovered(found peerset.Set) {
	names := phrase.List(found.Peers, ", ", func(p discovery.Peer) string { return p.Name })
	if a.Discovery.FromInitialCluster() { // They may also come from etcd's default, the running cluster or a snapshot.
		a.show("found " + names)
	} else {
		a.show("found " + names + " in " + diagnosis.SourceName(a.Discovery.Source))
	}
	a.show("this node is " + a.plan.Self.Name + " (" + strings.Join(a.plan.Self.PeerURLs, ",") + ")")
}

// showAgreement follows the release of a seed.
func (a *agent) showAgreement() {
	metadata := a.state.Record
	if metadata == nil || len(metadata.Roster) < 2 || a.isJoiner() {
		return
	}
	a.show(fmt.Sprintf("%d of %d members have agreed to start a new cluster", len(metadata.Roster), len(a.state.Members)))
}

// explainStop follows a forecast that has the word "stop".
func (a *agent) explainStop(f *forecast.Forecast) {
	stops := func(o forecast.Outcome) bool { return o.Action == forecast.Stop || o.Action == forecast.Wait }
	if stops(f.DiskLost) || stops(f.AllDisksLost) {
		a.show(`"stop" means that etcdinit would refuse the empty disk, with that exit status`)
	}
}
