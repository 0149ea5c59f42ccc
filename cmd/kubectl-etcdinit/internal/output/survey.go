package output

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/console"
)

// Rescue is the output of etcdinit rescue --rebirth --if-needed.
type Rescue struct {
	Remains Survey
	Skipped string // why the member starts as usual
}

// SkipReason leaves out the advice to restart the members, which the plugin does itself.
func (o Rescue) SkipReason() string {
	return console.OneLine(strings.TrimSuffix(o.Skipped, ": restart all of them at the same time"))
}

// Survey is the field "remains" in the output of etcdinit rescue --rebirth: what is left of the cluster.
// That output omits the verdict, so this file rebuilds it. A test compares it with recovery.Survey in the main module.
type Survey struct {
	Members []SurveyedDisk
	Newest  string // the member whose data is used; "" if there is data of no cluster, or of several
	Voters  int
	Found   int  // voters whose disks are here
	Whole   bool // these disks have every acknowledged write
	// Moved and Damaged are the voters on which the old cluster cannot start. Only a member with data knows Moved.
	Moved, Damaged []string
}

// SurveyedDisk is what one member has reported in a dry run.
type SurveyedDisk struct {
	LogPosition      // It is zero for an empty disk.
	Name             string
	Learner, Damaged bool
	Unknown          string
}

func (s *Survey) quorum() int { return s.Voters/2 + 1 }

// CanRestart reports whether the old cluster regains its quorum without a recovery.
func (s *Survey) CanRestart() bool { return s.Found-len(s.Damaged)-len(s.Moved) >= s.quorum() }

// NewestDisk returns the disk whose data is used, or the zero value.
func (s *Survey) NewestDisk() SurveyedDisk {
	if i := slices.IndexFunc(s.Members, func(d SurveyedDisk) bool { return d.Name == s.Newest }); i >= 0 {
		return s.Members[i]
	}
	return SurveyedDisk{}
}

// LacksData reports whether the survey shows that the member with this name has no usable data.
func (s *Survey) LacksData(name string) bool {
	return slices.ContainsFunc(s.Members, func(d SurveyedDisk) bool {
		return d.Name == name && d.Unknown == "" && (d.ClusterID == "" || d.Damaged)
	})
}

// Verdict returns what a recovery can lose, followed by any warnings. If none is needed, it leaves out the advice for hosts.
func (s *Survey) Verdict() []string {
	if s.Newest == "" {
		return []string{"there is no single cluster to continue from"}
	}
	lines := []string{s.loss()}
	if len(s.Damaged) > 0 {
		lines = append(lines, "etcd cannot start on the members with damaged data: "+strings.Join(s.Damaged, ", "))
	}
	if s.CanRestart() {
		return lines
	}
	if s.NewestDisk().Damaged {
		lines = append(lines, "the newest data is damaged: if the recovery refuses it too, the writes that only it has are lost")
	}
	if s.Found-len(s.Damaged) >= s.quorum() {
		lines = append(lines, "these members have new peer URLs: "+strings.Join(s.Moved, ", "),
			"if the old URLs still lead to these nodes, start etcd there instead of a recovery")
	}
	return lines
}

func (s *Survey) loss() string {
	const unknowable = " had acknowledged are lost, and it is impossible to know whether there are any"
	disks := fmt.Sprintf("%d of the cluster's %d voters have their disks", s.Found, s.Voters)
	intact := s.Found - len(s.Damaged)
	switch {
	case s.CanRestart():
		if len(s.Damaged) > 0 {
			disks = fmt.Sprintf("%d of the cluster's %d voters have intact disks", intact, s.Voters)
		}
		return disks + ", which is a quorum: nothing is lost"
	case s.Whole:
		return disks + ": no acknowledged write is lost"
	case len(s.Damaged) > 0:
		return disks + ": writes that only lost or damaged disks" + unknowable
	}
	return fmt.Sprintf("%s: writes that only the other %d%s", disks, s.Voters-s.Found, unknowable)
}

// PrintTable lists each member's data.
func (s *Survey) PrintTable(out io.Writer) error {
	table := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	for _, d := range s.Members {
		text := cmp.Or(console.OneLine(d.Unknown), "no data")
		if d.ClusterID != "" {
			text = fmt.Sprintf("cluster %s, to entry %d of term %d", d.ClusterID, d.Index, d.Term)
		}
		if d.Learner {
			text += ", a learner"
		}
		if d.Damaged {
			text += ", damaged"
		}
		if d.Name == s.Newest {
			text += "  <- the newest"
		}
		fmt.Fprintf(table, "%s\t%s\n", console.OneLine(d.Name), text)
	}
	return table.Flush()
}
