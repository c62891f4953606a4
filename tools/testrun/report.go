package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"
)

// An action is the kind of an event of go test -json.
type action string

const (
	passed  action = "pass"
	failed  action = "fail"
	skipped action = "skip"
)

type event struct {
	Action       action
	Test, Output string
	Elapsed      float64
}

// An outcome is the result of a job.
type outcome struct {
	job
	seed   string
	took   time.Duration
	events string // the output of go test -json
	err    error  // of that command
}

// A report prints and sums up the outcomes of concurrent jobs.
type report struct {
	out io.Writer

	mu          sync.Mutex
	done, total int // jobs
	counts      map[action]int
	omitted     map[string]int           // the number of skipped tests for each reason
	failures    []string                 // the commands that repeat them
	took        map[string]time.Duration // by the folder of a package
	results     strings.Builder
}

func newReport(out io.Writer) *report {
	return &report{out: out, counts: make(map[action]int), omitted: make(map[string]int), took: make(map[string]time.Duration)}
}

func (r *report) printf(format string, args ...any) { fmt.Fprintf(r.out, format, args...) }

func (r *report) expect(jobs int) { r.done, r.total = 0, jobs }

func (r *report) omit(reason string) { r.omitted[reason]++ }

func (r *report) fail(command string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.failures = append(r.failures, command)
}

// add prints a line for a job. After a failure, it first prints the output of the tests that have
// failed or did not end.
func (r *report) add(o outcome) {
	r.mu.Lock()
	defer r.mu.Unlock()
	events := parseEvents(o.events)
	ends, lastLog := make(map[string]action), make(map[string]string)
	shortened := o.shortenedTests(events)
	var failedTests []string
	for _, e := range events {
		if match := logLine.FindStringSubmatch(e.Output); match != nil {
			lastLog[e.Test] = match[1]
		}
		if e.Test == "" || !slices.Contains([]action{passed, failed, skipped}, e.Action) {
			continue
		}
		ends[e.Test] = e.Action
		r.counts[e.Action]++
		fmt.Fprintf(&r.results, "%s\t%s\t%s\trace=%t\t%s\t%.2f", o.part, o.dir, e.Test, o.race, e.Action, e.Elapsed)
		if e.Action == passed && !strings.Contains(e.Test, "/") && !shortened[e.Test] {
			r.results.WriteString("\t" + whole)
		}
		r.results.WriteString("\n")
		if e.Action == skipped {
			r.omit(lastLog[e.Test])
		} else if e.Action == failed && !strings.Contains(e.Test, "/") {
			failedTests = append(failedTests, e.Test)
		}
	}
	verdict := "ok  "
	if o.err != nil {
		verdict = "FAIL"
		r.failures = append(r.failures, o.repetition(failedTests))
		for _, e := range events {
			if ends[e.Test] != passed && ends[e.Test] != skipped && !strings.HasPrefix(e.Output, "=== ") {
				r.printf("%s", e.Output)
			}
		}
	}
	r.took[o.dir] += o.took
	r.done++
	r.printf("[%3d/%d] %s %5.1fs  %s%s\n", r.done, r.total, verdict, o.took.Seconds(), o.dir, o.remark())
}

// logLine matches the first line of a message of t.Log or t.Skip.
var logLine = regexp.MustCompile(`^ +\w+\.go:\d+: (.*)`)

func parseEvents(text string) (events []event) {
	for line := range strings.Lines(text) {
		var e event
		if json.Unmarshal([]byte(line), &e) != nil {
			e.Output = line // an error of the go command
		}
		events = append(events, e)
	}
	return events
}

// remark tells the jobs of one package apart.
func (j job) remark() string {
	if test, ok := strings.CutPrefix(j.run, "^("); ok && !strings.Contains(test, "|") {
		return " " + strings.TrimSuffix(test, ")$") + raceRemark(j.race)
	}
	return raceRemark(j.race)
}

func raceRemark(race bool) string {
	if race {
		return " (race detector)"
	}
	return ""
}

// repetition returns the command that runs these tests again, or the whole job if there are none.
func (o outcome) repetition(tests []string) string {
	if len(tests) > 0 {
		o.run, o.skip = anyOf(tests), ""
	}
	o.finished = ""
	command := fmt.Sprintf("%s=%s go -C %s test -count=1 %s", seedVariable, o.seed, o.module, o.target())
	for _, flag := range o.flags() {
		if name, value, ok := strings.Cut(flag, "="); ok {
			flag = name + " '" + value + "'"
		}
		command += " " + flag
	}
	return command
}

// conclude prints the totals, and returns an error if a job has failed.
func (r *report) conclude() error {
	r.printSlowest()
	unexpected := r.printOmitted(*omitted)
	r.printf("test: %d passed, %d failed, %d skipped\n", r.counts[passed], r.counts[failed], unexpected)
	if len(r.failures) > 0 {
		return errors.New("to repeat:\n  " + strings.Join(r.failures, "\n  "))
	}
	return nil
}

// save appends a line for each test to a file, unless its name is empty.
func (r *report) save(name string) error {
	if name == "" {
		return nil
	}
	file, err := os.OpenFile(name, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o666)
	if err != nil {
		return err
	}
	_, err = file.WriteString(r.results.String())
	return errors.Join(err, file.Close())
}
