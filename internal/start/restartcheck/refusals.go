package restartcheck

import (
	"errors"
	"strings"

	"github.com/etcdinit/etcdinit/internal/base/panics"
	"github.com/etcdinit/etcdinit/internal/report/exit"
)

// MayStopRestart reports whether err may keep a member with data from starting. Any other error must become a
// warning.
func MayStopRestart(err error) bool {
	_, listed := allowedRefusals()[exit.ReasonOf(err)]
	return listed
}

// FailureWarning is the warning for an error that does not stop a restart. what is the thing that has failed.
func FailureWarning(what string, err error) exit.Message {
	m := exit.Message{Msg: what + ", which does not stop a member with data", Details: []string{err.Error()}}
	if bug, ok := errors.AsType[*panics.Error](err); ok {
		m.Details = append(m.Details, strings.Split(strings.ReplaceAll(bug.Stack, "\t", "  "), "\n")...)
		m.Hints = []string{"please report this bug with all of these lines"}
	}
	return m
}

// allowedRefusals are the only reasons that may stop a member with data, each with its exit
// statuses. Only tests read the statuses, and compare them with docs/design/restart.md.
func allowedRefusals() map[exit.Reason][]exit.Status {
	return map[exit.Reason][]exit.Status{
		// The disk shows that etcd must not open it.
		exit.ReasonDamaged:              {exit.Damaged},
		exit.ReasonMisplaced:            {exit.Damaged},
		exit.ReasonSnapshotNotInstalled: {exit.Damaged},
		exit.ReasonEtcdTooNew:           {exit.Config},
		exit.ReasonEtcdTooOld:           {exit.Config},
		exit.ReasonV2Keys:               {exit.Config},
		exit.ReasonPackageDefault:       {exit.Foreign},
		exit.ReasonUnnamed:              {exit.Foreign},
		exit.ReasonRebirthUnfinished:    {exit.Unsafe},

		// Discovery shows that the data is not this node's.
		exit.ReasonForeignData:   {exit.Disagree, exit.Foreign},
		exit.ReasonForeignSeed:   {exit.Foreign},
		exit.ReasonAddressStored: {exit.Foreign},
		exit.ReasonPeerScheme:    {exit.Config, exit.Disagree},

		// The peers show that this member must not run.
		exit.ReasonDiskCopied:         {exit.Foreign},
		exit.ReasonDiskRolledBack:     {exit.Unsafe},
		exit.ReasonClusterReplaced:    {exit.Foreign},
		exit.ReasonRemoved:            {exit.Foreign},
		exit.ReasonRemovalUnconfirmed: {exit.Disagree},
		exit.ReasonRejoinPending:      {exit.Disagree},

		// The data directory is in use or cannot be accessed.
		exit.ReasonInUse:            {exit.Busy},
		exit.ReasonChangedMeanwhile: {exit.Busy},
		exit.ReasonPermission:       {exit.Write},
		exit.ReasonReadOnly:         {exit.Write},
		exit.ReasonWriteFailed:      {exit.Write},

		// etcdinit cannot do what its own flags ask for, or was told to stop.
		exit.ReasonListenAddressAbsent: {exit.Disagree},
		exit.ReasonListenSelfIgnored:   {exit.Config},
		exit.ReasonUsage:               {exit.Config},
		exit.ReasonOutput:              {exit.Write},
		exit.ReasonHandoff:             {exit.Write},
		exit.ReasonInterrupted:         {exit.Interrupted, exit.Terminated},
	}
}
