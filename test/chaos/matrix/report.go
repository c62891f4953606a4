package main

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
	"strings"
	"text/tabwriter"
	"time"
)

// result sums up the output of a test binary.
type result struct {
	ok              bool
	passed, skipped int                 // tests without subtests
	slowest         time.Duration       // from the recovery of the store to a leader
	notes           []string            // failures, missed targets, lost job records and figures under strain
	excused         map[string][]string // the scenarios that do not apply, by the reason
}

var (
	verdictLine = regexp.MustCompile(`^\s*--- (PASS|FAIL|SKIP): (\S+)`)
	lossLine    = regexp.MustCompile(`(\d+) confirmed writes of job records, .*, ([1-9]\d*) lost`)
	leaderLine  = regexp.MustCompile(`a leader after (\S+), target (\S+)`)
)

func parse(output string, exitedWell bool) result {
	r, scenario := result{excused: make(map[string][]string)}, ""
	for line := range strings.SplitSeq(output, "\n") {
		if name, ok := strings.CutPrefix(line, "=== RUN   TestScenarios/"); ok {
			scenario = name
		}
		if _, reason, ok := strings.Cut(line, ": does not apply: "); ok {
			r.excused[reason] = append(r.excused[reason], scenario)
		}
		if m := leaderLine.FindStringSubmatch(line); m != nil {
			took, _ := time.ParseDuration(m[1]) // both were printed from durations
			target, _ := time.ParseDuration(m[2])
			if r.slowest = max(r.slowest, took); took > target {
				r.notes = append(r.notes, fmt.Sprintf("LATE %s: %s", scenario, m[0]))
			}
		}
		if _, figures, ok := strings.Cut(line, ": strain: "); ok {
			r.notes = append(r.notes, scenario+": "+figures)
		}
		if m := lossLine.FindStringSubmatch(line); m != nil {
			r.notes = append(r.notes, fmt.Sprintf("LOST %s: %s of %s confirmed writes", scenario, m[2], m[1]))
		}
		switch m := verdictLine.FindStringSubmatch(line); {
		case m == nil || strings.Contains(output, "=== RUN   "+m[2]+"/"):
		case m[1] == "PASS":
			r.passed++
		case m[1] == "SKIP":
			r.skipped++
		default:
			r.notes = append(r.notes, "FAILED "+m[2])
		}
	}
	r.ok = exitedWell && r.passed > 0 && !strings.Contains(output, "warning: no tests to run")
	return r
}

func (r result) String() string {
	switch {
	case !r.ok:
		return "FAILED"
	case r.skipped > 0:
		return fmt.Sprintf("%d ok, %d n/a", r.passed, r.skipped)
	}
	return fmt.Sprintf("%d ok", r.passed)
}

// report prints what does not apply, the table, and what went wrong.
func report(w io.Writer, jobs []*job) {
	cells := make(map[string]map[suite]result)
	var excuses, notes []string
	for _, j := range jobs {
		if cells[j.row.name] == nil {
			cells[j.row.name] = make(map[suite]result)
		}
		cells[j.row.name][j.suite] = j.result
		for reason, names := range j.excused {
			excuses = append(excuses, fmt.Sprintf("n/a on %s: %s: %s\n", j.row.topology, strings.Join(names, ", "), reason))
		}
		for _, note := range j.notes {
			notes = append(notes, j.row.name+": "+note+"\n")
		}
	}
	slices.Sort(excuses)
	fmt.Fprintf(w, "\n%s\n", strings.Join(slices.Compact(excuses), ""))
	table := tabwriter.NewWriter(w, 0, 0, 3, ' ', 0)
	fmt.Fprint(table, "row")
	for _, s := range suites {
		fmt.Fprintf(table, "\t%s", s)
	}
	fmt.Fprintln(table, "\tslowest leader")
	for _, name := range slices.Sorted(maps.Keys(cells)) {
		fmt.Fprint(table, name)
		slowest := ""
		for _, s := range suites {
			r, ran := cells[name][s]
			if !ran {
				fmt.Fprint(table, "\t-")
				continue
			}
			fmt.Fprintf(table, "\t%v", r)
			if r.slowest > 0 {
				slowest = r.slowest.String()
			}
		}
		fmt.Fprintf(table, "\t%s\n", cmp.Or(slowest, "-"))
	}
	table.Flush()
	fmt.Fprintf(w, "\n%s", strings.Join(notes, ""))
}
