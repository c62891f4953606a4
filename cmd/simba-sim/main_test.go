package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/simba-go/simba/internal/testkit/testmachine"
	"github.com/simba-go/simba/sim"
	"github.com/simba-go/simba/sim/swarm"
)

func TestMain(m *testing.M) {
	testmachine.UsePlainSettings() // tests split command lines with paths at spaces
	goleak.VerifyTestMain(m)
}

// commandResult is the result of a command line.
type commandResult struct {
	out, errs string // what it printed
	err       error
}

func (c commandResult) code() int {
	if c.err == nil {
		return 0
	}
	return exitCode(c.err)
}

func run(args ...string) commandResult { return runWith(context.Background(), args...) }

func runWith(ctx context.Context, args ...string) commandResult {
	var out, errs bytes.Buffer
	cmd := root()
	cmd.SetArgs(args)
	cmd.SetOut(&out)
	cmd.SetErr(&errs)
	err := cmd.ExecuteContext(ctx)
	return commandResult{out.String(), errs.String(), err}
}

// must runs a command and fails the test if that returns an error.
func must(t *testing.T, args ...string) string {
	t.Helper()
	c := run(args...)
	if c.err != nil {
		t.Fatalf("%v: %v\n%s", args, c.err, c.errs)
	}
	return c.out
}

// The same seed prints the same, and another seed does not.
func TestRunIsRepeatable(t *testing.T) {
	first := must(t, "run", "--seed", "42", "--messages")
	if again := must(t, "run", "--seed", "42", "--messages"); again != first {
		t.Error("the same seed prints two results")
	}
	if other := must(t, "run", "--seed", "43", "--messages"); other == first {
		t.Error("another seed prints the same")
	}
	if !strings.Contains(first, "\nNo invariant was violated.\n") || !strings.Contains(first, "client-0") || !strings.Contains(first, " -> store, ") {
		t.Errorf("seed 42 prints\n%s", first)
	}
	quiet := must(t, "run", "--seed", "42")
	if strings.Contains(quiet, " -> store, ") || len(quiet) > len(first)/2 {
		t.Error("without --messages, it prints messages")
	}
	for line := range strings.Lines(quiet) {
		if !strings.Contains(first, line) {
			t.Errorf("with --messages, a line is missing: %s", line)
		}
	}
}

// The trace of run repeats the same simulation.
func TestRunWritesATrace(t *testing.T) {
	file := filepath.Join(t.TempDir(), "trace.json")
	first := must(t, "run", "--seed", "7", "--messages", "--out", file)
	if want := "Trace: " + file + "\n"; !strings.HasSuffix(first, want) {
		t.Fatalf("it does not end with %q", want)
	}
	if again := must(t, "replay", "--messages", file); again+"Trace: "+file+"\n" != first {
		t.Error("replay prints another simulation than run")
	}
	trace, err := readTrace(file)
	if err != nil || trace.Seed == nil || *trace.Seed != 7 || trace.Invariant != 0 || len(trace.Decisions) == 0 {
		t.Errorf("the trace is of seed %v, invariant %d, with %d decisions: %v", trace.Seed, trace.Invariant, len(trace.Decisions), err)
	}
	if c := run("shrink", file); c.code() != exitUsage || !strings.Contains(c.err.Error(), "does not fail") {
		t.Errorf("shrink of a simulation that does not fail: %v", c.err)
	}
}

// TestScenarios: each scenario can be run, replayed from its trace, and written as a page.
func TestScenarios(t *testing.T) {
	for _, name := range scenarioNames() {
		t.Run(name, func(t *testing.T) {
			folder := t.TempDir()
			file, page := filepath.Join(folder, "trace.json"), filepath.Join(folder, "page.html")
			first := must(t, "run", name, "--seed", "3", "--messages", "--out", file, "--html", page)
			if again := must(t, "run", name, "--seed", "3", "--messages", "--out", file, "--html", page); again != first {
				t.Error("the same seed prints two results")
			}
			if !strings.HasPrefix(first, name+"\n") || !strings.Contains(first, "Timeline: "+page+"\n") {
				t.Errorf("run prints\n%s", first)
			}
			if replayed := must(t, "replay", "--messages", file); !strings.Contains(first, replayed) {
				t.Error("replay prints another simulation than run")
			}
			html, err := os.ReadFile(page)
			if err != nil || !bytes.Contains(html, []byte("<h1>"+name+"</h1>")) {
				t.Errorf("the page has %d bytes: %v", len(html), err)
			}
		})
	}
}

// TestExpectedViolations: run prints the violations that a scenario expects.
func TestExpectedViolations(t *testing.T) {
	out := must(t, "run", "slow-clock")
	const want = "\nViolated, as the scenario expects: invariant 1, \"one valid term\", and invariant 2, \"deadline before expiry\".\n"
	if !strings.Contains(out, want) || strings.Contains(out, "No invariant was violated") {
		t.Errorf("run does not print %q:\n%s", want, out)
	}
}

// TestReplayWritesAPage: the page of a trace is the same as that of its seed, but for the
// command.
func TestReplayWritesAPage(t *testing.T) {
	folder := t.TempDir()
	file, page, again := filepath.Join(folder, "trace.json"), filepath.Join(folder, "run.html"), filepath.Join(folder, "replay.html")
	must(t, "run", "--seed", "7", "--out", file, "--html", page)
	must(t, "replay", file, "--html", again)
	first, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	second, err := os.ReadFile(again)
	if err != nil {
		t.Fatal(err)
	}
	second = bytes.Replace(second, []byte("simba-sim replay "+file), []byte("simba-sim run --seed 7"), 1)
	if !bytes.Equal(first, second) || !bytes.Contains(first, []byte("<h1>Seed 7</h1>")) {
		t.Errorf("the pages have %d and %d bytes, want the same page", len(first), len(second))
	}
}

func TestSweep(t *testing.T) {
	out := must(t, "sweep", "--from", "100", "--seeds", "20", "--workers", "2", "--twice")
	if !strings.HasPrefix(out, "20 seeds from 100") || !strings.HasSuffix(out, "\nNo invariant was violated.\n") {
		t.Errorf("the sweep prints\n%s", out)
	}
	for _, s := range sim.Situations() {
		if !strings.Contains(out, "  "+s.String()+"\n") {
			t.Errorf("the sweep does not print how often %q occurred", s)
		}
	}
	var result struct {
		From, Seeds, Events uint64
		Met                 map[string]uint64
		FailedSeed          *uint64
	}
	if err := json.Unmarshal([]byte(must(t, "sweep", "--from", "100", "--seeds", "20", "--json")), &result); err != nil {
		t.Fatal(err)
	}
	if result.From != 100 || result.Seeds != 20 || result.Events == 0 || len(result.Met) != len(sim.Situations()) || result.FailedSeed != nil {
		t.Errorf("as JSON the result is %+v", result)
	}
}

// A sweep of many seeds fails if a situation did not occur.
func TestMissingSituation(t *testing.T) {
	var all sim.Counts
	for i := range all {
		all[i] = 1
	}
	missing := all
	missing[sim.WinAfterStop] = 0
	for _, tt := range []struct {
		seeds uint64
		met   sim.Counts
		want  bool
	}{{minSeedsForSituations, all, true}, {minSeedsForSituations - 1, missing, true}, {minSeedsForSituations, missing, false}} {
		err := sweepResult{Result: swarm.Result{Seeds: tt.seeds, Occurred: tt.met}}.finish(&bytes.Buffer{}, false)
		if (err == nil) != tt.want {
			t.Errorf("after %d seeds: %v", tt.seeds, err)
		}
		if err != nil && (exitCode(err) != exitFailed || !strings.Contains(err.Error(), sim.WinAfterStop.String())) {
			t.Errorf("the error is %v, with the code %d", err, exitCode(err))
		}
	}
}

// A sweep that is interrupted prints its result so far.
func TestSweepInterrupted(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	c := runWith(ctx, "sweep", "--seeds", "1000000")
	if !errors.Is(c.err, context.DeadlineExceeded) || c.code() == 0 || c.code() == exitFailed {
		t.Errorf("it ends with %v, code %d", c.err, c.code())
	}
	if !strings.Contains(c.out, "Situations") || !strings.Contains(c.err.Error(), "of 1000000 seeds") {
		t.Errorf("the error is %v, and the output\n%s", c.err, c.out)
	}
}

// TestInvalidArguments: an error names the value, and what the command wants.
func TestInvalidArguments(t *testing.T) {
	t.Chdir(t.TempDir())
	for name, content := range map[string]string{
		"empty.json":    "",
		"text.json":     "not a trace",
		"list.json":     "[]",
		"other.json":    `{"format": "simba-sim trace 99", "decisions": []}`,
		"none.json":     `{"decisions": []}`,
		"label.json":    `{"format": "simba-sim trace 1", "decisions": [{"label": "", "number": 1, "value": 1}]}`,
		"number.json":   `{"format": "simba-sim trace 1", "decisions": [{"label": "a", "number": 1, "value": 1}, {"label": "a", "number": 0, "value": 1}]}`,
		"value.json":    `{"format": "simba-sim trace 1", "decisions": [{"label": "a", "number": 1, "value": 0}]}`,
		"scenario.json": `{"format": "simba-sim trace 1", "scenario": "no such scenario", "decisions": []}`,
		"harmless.json": `{"format": "simba-sim trace 1", "decisions": []}`,
	} {
		if err := os.WriteFile(name, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for line, want := range map[string]string{
		"sweep":                           "--seeds is 0",
		"sweep --seeds 0":                 "want a number above zero",
		"sweep --seeds -1":                `invalid argument "-1" for "--seeds"`,
		"sweep --seeds many":              `invalid argument "many" for "--seeds"`,
		"sweep --seeds 2 --workers -3":    "--workers is -3, want zero or more",
		"sweep 10":                        `unknown command "10"`,
		"run 42":                          `unknown scenario "42": want one of long-pause, `,
		"run --html no/such/page.html":    "cannot write the page",
		"run --seed x":                    `invalid argument "x" for "--seed"`,
		"run --out no/such/folder.json":   "cannot write the trace",
		"play":                            `unknown command "play"`,
		"run --sed 4":                     "unknown flag: --sed",
		"replay":                          "got 0 traces, want one: simba-sim replay FILE",
		"shrink a.json b.json":            "got 2 traces, want one: simba-sim shrink FILE",
		"shrink --limit 0 harmless.json":  "--limit is 0, want a number above zero",
		"shrink --limit -1 harmless.json": "--limit is -1",
		"shrink harmless.json":            "does not fail",
		"replay harmless.json --html no/such/folder/page.html": "cannot write the page",
		"sweep --from 18446744073709551615 --seeds 2":          "the last seed below 2^64",
	} {
		wantError(t, want, strings.Fields(line)...)
	}
	for _, command := range []string{"replay", "shrink"} {
		for file, want := range map[string]string{
			"missing.json":  "cannot read the trace",
			".":             "cannot read the trace",
			"empty.json":    "empty.json is not a trace",
			"text.json":     "`simba-sim sweep` and `simba-sim run --out` write traces",
			"list.json":     "list.json is not a trace",
			"other.json":    `other.json has the format "simba-sim trace 99", want "simba-sim trace 1"`,
			"none.json":     `has the format ""`,
			"label.json":    "decision 1 is",
			"number.json":   "decision 2 is",
			"value.json":    "a number and a value above zero",
			"scenario.json": `unknown scenario "no such scenario": want one of long-pause, `,
		} {
			wantError(t, want, command, file)
		}
	}
}

func wantError(t *testing.T, want string, args ...string) {
	t.Helper()
	c := run(args...)
	if c.err == nil || !strings.Contains(c.err.Error(), want) || c.code() != exitUsage {
		t.Errorf("%v: error %v, code %d; want %q and %d", args, c.err, c.code(), want, exitUsage)
	}
	if strings.Contains(c.out+c.errs, "Usage:") {
		t.Errorf("%v prints the help as well", args)
	}
}

func TestWriteAndReadTrace(t *testing.T) {
	folder := t.TempDir()
	seed := uint64(1<<64 - 1)
	for _, tt := range []trace{
		newTrace("", nil, nil, nil),
		newTrace("long-pause", &seed, sim.Decisions{{Label: `a "quoted" <label>`, Number: 1, Value: 1<<63 - 1}, {Label: "b", Number: 2, Value: 1}},
			&sim.Violation{Invariant: sim.OneTask, Detail: "two\nlines []\n}"}),
		newTrace("", nil, sim.Decisions{{Label: "a", Number: 1, Value: 1}}, errors.New("something else")),
	} {
		file := filepath.Join(folder, "trace.json")
		if err := tt.write(file); err != nil {
			t.Fatal(err)
		}
		got, err := readTrace(file)
		if err != nil {
			t.Fatal(err)
		}
		if len(got.Decisions) == 0 && len(tt.Decisions) == 0 {
			got.Decisions, tt.Decisions = nil, nil
		}
		if a, b := asJSON(t, got), asJSON(t, tt); a != b {
			t.Errorf("%s is read as %s", b, a)
		}
	}
}

func asJSON(t *testing.T, v any) string {
	t.Helper()
	b, err := json.Marshal(v)
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

func TestOrdinal(t *testing.T) {
	for n, want := range map[int]string{1: "1st", 2: "2nd", 3: "3rd", 4: "4th", 10: "10th", 11: "11th", 12: "12th", 13: "13th",
		21: "21st", 22: "22nd", 101: "101st", 111: "111th", 113: "113th"} {
		if got := ordinal(n); got != want {
			t.Errorf("%d is %q, want %q", n, got, want)
		}
	}
}

func TestDescribe(t *testing.T) {
	for _, tt := range []struct {
		d    sim.Decision
		want string
	}{
		{sim.Decision{Label: "rate", Number: 2}, "rate (the 2nd)"},
		{sim.Decision{Phase: 7, Label: "action", Number: 1}, "action (the 1st in phase 7)"},
		{sim.Decision{Phase: 7, Label: "late", About: "RenewRequest from a to store", Number: 1}, "late of RenewRequest from a to store (the 1st in phase 7)"},
	} {
		if got := describe(tt.d); got != tt.want {
			t.Errorf("%+v is %q, want %q", tt.d, got, tt.want)
		}
	}
}

// TestProgress: the first line comes after 2s, and then one every 10s.
func TestProgress(t *testing.T) {
	var out bytes.Buffer
	p := newProgress(&out)
	p.show("%d simulations", 1)
	p.clear()
	if out.Len() > 0 {
		t.Errorf("at once it shows %q", &out)
	}
	p.next = time.Now()
	p.show("%d simulations", 2)
	p.show("%d simulations", 3)
	p.clear()
	if got := out.String(); got != "2 simulations\n" {
		t.Errorf("then it shows %q", got)
	}
	out.Reset()
	p.terminal, p.next = true, time.Now()
	p.show("%d simulations", 4)
	p.clear()
	p.clear()
	if got := out.String(); got != "\r\x1b[K4 simulations\r\x1b[K" {
		t.Errorf("on a terminal it shows %q", got)
	}
}
