package status

import (
	"fmt"
	"slices"
	"strings"

	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/console"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/podstate"
)

const (
	lineWidth = 100
	// continuation begins each further line of a pod's row.
	continuation = "\n        "
	columnGap    = "  "
)

// formatTable returns a row for each pod. A row that is too wide continues on the next line. No name is shortened,
// because the reader passes the names to kubectl.
func formatTable(pods []podFacts, readings []reading) string {
	var nameRows, nodeRows, metricRows [][]string
	for i, p := range pods {
		nameRows = append(nameRows, []string{p.name})
		nodeRows = append(nodeRows, p.nodeCells())
		metricRows = append(metricRows, readings[i].cells())
	}
	names, nodes, metrics := align(nameRows), align(nodeRows), align(metricRows)

	var table strings.Builder
	for i, p := range pods {
		row := names[i][0] + columnGap + p.description
		// A message may end with a command, so it ends its line.
		endsWithMessage := !readings[i].hasMetrics() && (p.state != podstate.Ready || p.mayBeDead)
		// The cause of a failure is worth showing only beside other pods' metrics.
		if err := readings[i].err; err != nil && p.state == podstate.Ready && slices.ContainsFunc(readings, reading.hasMetrics) {
			row += columnGap + "cannot read its metrics: " + console.OneLine(err.Error())
			endsWithMessage = true
		}
		for _, cell := range slices.Concat(metrics[i], nodes[i]) {
			lastLine := row[strings.LastIndex(row, "\n")+1:]
			if endsWithMessage || len(lastLine+columnGap+cell) > lineWidth {
				row = strings.TrimRight(row, " ") + continuation + cell
			} else {
				row += columnGap + cell
			}
		}
		table.WriteString(strings.TrimRight(row, " ") + "\n")
	}
	return table.String()
}

// nodeCells returns nil if the pod has no node.
func (p podFacts) nodeCells() []string {
	if p.node == "" {
		return nil
	}
	return []string{"on " + p.node}
}

// align pads each cell to the width of its column, and leaves out the columns that are empty in all rows.
func align(rows [][]string) [][]string {
	widths := map[int]int{}
	for _, row := range rows {
		for column, cell := range row {
			widths[column] = max(widths[column], len(cell))
		}
	}
	aligned := make([][]string, len(rows))
	for i, row := range rows {
		for column, cell := range row {
			if widths[column] > 0 {
				aligned[i] = append(aligned[i], fmt.Sprintf("%-*s", widths[column], cell))
			}
		}
	}
	return aligned
}
