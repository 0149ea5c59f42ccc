package output

import (
	"regexp"
	"slices"
	"strings"
)

// CorruptionSection is where the manual describes what to do if the members' data differs.
const CorruptionSection = `"A member has corrupt data" in the manual's recovery-kubernetes.md`

// These phrases are in the log of etcdinit snapshot save. A test in the main module reads them from here.
const (
	// memberDiffers follows "the data of" and a member's name.
	memberDiffers = " differs from the majority's"
	// VotersDiffer is in the message if it is unknown whose data is wrong. etcdinit members then reports it for each voter.
	VotersDiffer = "the voters' data differs"
	// saveSkipped is in the error of a run that has compared the members, and was then skipped because of --min-age.
	saveSkipped = "No new snapshot was saved"

	// A save that fails for one of these reasons has stored its snapshot, unless it was skipped.
	reasonVotersDiffer  = "backup-voters-differ"
	reasonNotRestorable = "backup-not-restorable"
	reasonNotChecked    = "backup-not-checked"
	reasonNotPruned     = "backup-not-pruned"
)

// HasStoredSnapshot reports whether a save that has failed is known to have stored its snapshot first.
func (o Log) HasStoredSnapshot() bool {
	isSkipped := func(e Entry) bool { return strings.Contains(strings.Join(e.Details, "\n"), saveSkipped) }
	if o.Mentions(saveSkipped) || slices.ContainsFunc(o.Entries, isSkipped) {
		return false
	}
	return slices.ContainsFunc([]string{reasonVotersDiffer, reasonNotRestorable, reasonNotChecked, reasonNotPruned}, o.Mentions)
}

// FailedOnlyForDifference reports whether a save has done its work, and has then failed because the members' data differs.
func (o Log) FailedOnlyForDifference() bool { return o.Status != 0 && o.Mentions(reasonVotersDiffer) }

// Difference reports whether a save has found that the members' data differs. member is the name of the only one that
// differs from the majority, or "".
func (o Log) Difference() (member string, found bool) {
	messages := []string{o.Text}
	for _, entry := range o.Entries {
		messages = append(messages, entry.Msg)
	}
	text := strings.Join(messages, "\n")
	if match := regexp.MustCompile(`the data of (\S+)` + memberDiffers).FindStringSubmatch(text); match != nil {
		return match[1], true
	}
	return "", o.Mentions(VotersDiffer)
}
