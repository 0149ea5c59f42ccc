package main

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
)

// survey is the field "remains" in the output of etcdinit rescue --rebirth: what is left of the cluster.
// That output omits the verdict, so this file rebuilds it. A test compares it with recovery.Survey in the main module.
type survey struct {
	Members []surveyedDisk
	Newest  string // the member whose data is used; "" if there is data of no cluster, or of several
	Voters  int
	Found   int  // voters whose disks are here
	Whole   bool // these disks have every acknowledged write
	// Moved and Damaged are the voters on which the old cluster cannot start. Only a member with data knows Moved.
	Moved, Damaged []string
}

type surveyedDisk struct {
	logPosition      // It is zero for an empty disk.
	Name             string
	Learner, Damaged bool
	Unknown          string
}

func (s *survey) quorum() int { return s.Voters/2 + 1 }

// canRestart reports whether the old cluster regains its quorum without a recovery.
func (s *survey) canRestart() bool { return s.Found-len(s.Damaged)-len(s.Moved) >= s.quorum() }

// newest returns the disk whose data is used, or the zero value.
func (s *survey) newest() surveyedDisk {
	if i := slices.IndexFunc(s.Members, func(d surveyedDisk) bool { return d.Name == s.Newest }); i >= 0 {
		return s.Members[i]
	}
	return surveyedDisk{}
}

// lacksData reports whether the survey shows that the member with this name has no usable data.
func (s *survey) lacksData(name string) bool {
	return slices.ContainsFunc(s.Members, func(d surveyedDisk) bool {
		return d.Name == name && d.Unknown == "" && (d.ClusterID == "" || d.Damaged)
	})
}

// verdict returns what a recovery can lose, followed by any warnings. If none is needed, it leaves out the advice for hosts.
func (s *survey) verdict() []string {
	if s.Newest == "" {
		return []string{"there is no single cluster to continue from"}
	}
	lines := []string{s.loss()}
	if len(s.Damaged) > 0 {
		lines = append(lines, "etcd cannot start on the members with damaged data: "+strings.Join(s.Damaged, ", "))
	}
	if s.canRestart() {
		return lines
	}
	if s.newest().Damaged {
		lines = append(lines, "the newest data is damaged: if the recovery refuses it too, the writes that only it has are lost")
	}
	if s.Found-len(s.Damaged) >= s.quorum() {
		lines = append(lines, "these members have new peer URLs: "+strings.Join(s.Moved, ", "),
			"if the old URLs still lead to these nodes, start etcd there instead of a recovery")
	}
	return lines
}

func (s *survey) loss() string {
	const unknowable = " had acknowledged are lost, and it is impossible to know whether there are any"
	disks := fmt.Sprintf("%d of the cluster's %d voters have their disks", s.Found, s.Voters)
	intact := s.Found - len(s.Damaged)
	switch {
	case s.canRestart():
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

// printTable lists each member's data.
func (s *survey) printTable(out io.Writer) error {
	table := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	for _, d := range s.Members {
		text := cmp.Or(oneLine(d.Unknown), "no data")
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
		fmt.Fprintf(table, "%s\t%s\n", oneLine(d.Name), text)
	}
	return table.Flush()
}
