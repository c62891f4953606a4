package experiment

import (
	"fmt"
	"io"
	"strings"
	"text/tabwriter"
)

// column is a column of the table.
type column struct {
	name string
	cell func(p *Point) string
}

var allColumns = []column{
	{"failover p50", func(p *Point) string { return formatSeconds(p.FailoverP50) }},
	{"p99", func(p *Point) string { return formatSeconds(p.FailoverP99) }},
	{"max", func(p *Point) string { return formatSeconds(p.FailoverMax) }},
	{"no leader", func(p *Point) string { return fmt.Sprintf("%.2f%%", 100*p.Leaderless) }},
	{"needless/h", func(p *Point) string { return fmt.Sprintf("%.2f", p.NeedlessPerHour) }},
	{"pauses lost", func(p *Point) string { return unlessZero(p.Pauses, "%.0f%%", 100*p.PausesLost) }},
	{"calls/s", func(p *Point) string { return fmt.Sprintf("%.2f", p.CallsPerSecond) }},
	{"overlaps", func(p *Point) string { return unlessZero(p.Overlaps, "%v", p.Overlaps) }},
	{"per fault", func(p *Point) string { return unlessZero(min(p.Overlaps, p.Faults), "%.0f%%", 100*p.OverlapsPerFault) }},
	{"mean", func(p *Point) string { return formatSeconds(p.Overlap) }},
	{"stale refused", func(p *Point) string { return fmt.Sprint(p.StaleRefused) }},
	{"accepted", func(p *Point) string { return fmt.Sprint(p.StaleAccepted) }},
}

// unlessZero formats x, which was measured n times.
func unlessZero(n int, format string, x any) string {
	if n == 0 {
		return "-"
	}
	return fmt.Sprintf(format, x)
}

// columns returns the columns that are not empty.
func (r *Result) columns() (used []column) {
	if r.By != "" {
		used = append(used, column{r.By, func(p *Point) string { return p.By }})
	}
	for _, name := range r.metrics() {
		used = append(used, column{name, func(p *Point) string { return p.metric(name, "%.4g", "-") }})
	}
	for _, c := range allColumns {
		for i := range r.Points {
			if c.cell(&r.Points[i]) != "-" {
				used = append(used, c)
				break
			}
		}
	}
	return used
}

func formatSeconds(seconds float64) string {
	switch {
	case seconds == 0:
		return "-"
	case seconds < 1:
		return fmt.Sprintf("%.0fms", 1000*seconds)
	}
	return fmt.Sprintf("%.2fs", seconds)
}

// Print writes the table.
func (r *Result) Print(w io.Writer) {
	p := &r.Points[0]
	hours := 0.0
	for i := range r.Points {
		hours += r.Points[i].Hours
	}
	fmt.Fprintf(w, "%s: %s. %d simulations for each value, %.0f hours of virtual time.\n", r.Kind, r.parameter.about, p.Simulations, hours)
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', tabwriter.AlignRight)
	columns, head := r.columns(), []string{r.Kind}
	for _, c := range columns {
		head = append(head, c.name)
	}
	fmt.Fprintln(t, strings.Join(head, "\t")+"\t")
	outside := false
	for i := range r.Points {
		p := &r.Points[i]
		cells := []string{p.Value}
		if p.Outside {
			cells[0], outside = "* "+p.Value, true
		}
		for _, c := range columns {
			cells = append(cells, c.cell(p))
		}
		fmt.Fprintln(t, strings.Join(cells, "\t")+"\t")
	}
	t.Flush()
	if outside {
		fmt.Fprintln(w, "* outside the assumptions of leases: two leaders at once are expected. The resource that checks tokens accepted no stale write.")
	}
	fmt.Fprintln(w)
}
