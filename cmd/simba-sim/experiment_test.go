package main

import (
	"bytes"
	"context"
	"encoding/csv"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/simba-go/simba/internal/testkit/testtier"
	"github.com/simba-go/simba/sim/experiment"
)

// callExperiment calls the command.
func callExperiment(ctx context.Context, args ...string) (out, progress string, err error) {
	var o, p bytes.Buffer
	cmd := experimentCommand()
	cmd.SilenceUsage, cmd.SilenceErrors = true, true
	cmd.SetArgs(args)
	cmd.SetOut(&o)
	cmd.SetErr(&p)
	err = cmd.ExecuteContext(ctx)
	return o.String(), p.String(), err
}

// TestExperimentCommand: the same seeds give the same result, as a table, as JSON, as CSV and as a
// figure.
func TestExperimentCommand(t *testing.T) {
	folder := filepath.Join(t.TempDir(), "new")
	args := []string{"drift", "--values", "20%,0%", "--seeds", "3", "--every", "20s", "--from", "5"}
	table, _, err := callExperiment(t.Context(), append(args, "--out", folder)...)
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"3 simulations for each value", "* 20%", "* outside the assumptions", "no leader", "stale refused", "figures: " + folder} {
		if !strings.Contains(table, want) {
			t.Errorf("%q is missing in\n%s", want, table)
		}
	}
	if strings.Contains(table, "failover") {
		t.Errorf("the table has failovers, and there was no crash:\n%s", table)
	}
	text, _, err := callExperiment(t.Context(), append(args, "--json")...)
	if err != nil {
		t.Fatal(err)
	}
	again, _, err := callExperiment(t.Context(), append(args, "--json")...)
	if err != nil || again != text {
		t.Errorf("the same seeds give another result (%v):\n%s\n%s", err, text, again)
	}
	var results []experiment.Result
	if err := json.Unmarshal([]byte(text), &results); err != nil || len(results) != 1 || len(results[0].Points) != 2 || results[0].Seed != 5 {
		t.Fatalf("the JSON is %v: %s", err, text)
	}
	checkCSV(t, filepath.Join(folder, "drift.csv"), results[0].Points)
	figure, err := os.ReadFile(filepath.Join(folder, "drift.svg"))
	if err != nil {
		t.Fatal(err)
	}
	if !bytes.Contains(figure, []byte(">Clock drift<")) {
		t.Errorf("the figure has no title: %s", figure)
	}
	// The same result keeps its files, and a different one gets new ones.
	for lease, want := range map[string]string{"10s": "drift.csv", "9s": "drift-2.csv"} {
		if _, saved, err := callExperiment(t.Context(), append(args, "--out", folder, "--lease", lease)...); err != nil || !strings.Contains(saved, want) {
			t.Errorf("with a lease of %s: %q, %v; want %s", lease, saved, err, want)
		}
	}
	if r := results[0]; r.Version == "" || r.Parameters["every"] != "20s" {
		t.Errorf("the result has the version %q and the parameters %v", r.Version, r.Parameters)
	}
}

func checkCSV(t *testing.T, path string, points []experiment.Point) {
	t.Helper()
	f, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	rows, err := csv.NewReader(f).ReadAll()
	if err != nil || len(rows) != 1+len(points) {
		t.Fatalf("%d rows, %v; want a head and %d", len(rows), err, len(points))
	}
	if head := strings.Join(rows[0], ","); !strings.HasPrefix(head, "value,x,outside,simulations,hours,failovers,failover_p50,") {
		t.Errorf("the head is %s", head)
	}
	for i, p := range points {
		if rows[i+1][0] != p.Value {
			t.Errorf("row %d has the value %q, want %q", i, rows[i+1][0], p.Value)
		}
	}
}

// TestInvalidExperiments: an error names the value, and what the command wants.
func TestInvalidExperiments(t *testing.T) {
	file := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	ended, cancel := context.WithCancel(t.Context())
	cancel() // so that an argument that is taken for valid does not start an experiment
	for _, tt := range []struct {
		args string
		want string
	}{
		{"leas", `unknown experiment "leas": want one of lease, latency, loss, pause, nodes, drift, jump`},
		{"--lease 10", `"10" for "--lease" flag: want a duration, such as 1.5s or 20ms`},
		{"--lease 1ms", `lease is 1ms, want from 100ms to 24h`},
		{"--lease 100ms --bound 20%", `a lease of 100ms with drift 0.2 and margin 50ms can be relied on for `},
		{"--drift x", `"x" for "--drift" flag: want a share, such as 1% or 0.01`},
		{"--drift 95%", `drift is 95%, want from 0% to 90%`},
		{"--bound 50%", `bound is 50%, want from 0% to below 50%`},
		{"--loss 1", `loss is 100%, want from 0% to 90%`},
		{"--latency -1s", `latency is -1s, want from 0s to 1m`},
		{"--pause 25h", `pause is 25h, want from 0s to 24h`},
		{"--nodes 1", `nodes is 1, want from 2 to 50`},
		{"--nodes 1.5", `"1.5" for "--nodes" flag: want a whole number`},
		{"--every 0s", `every is 0s, want above 0s, and at most 24h`},
		{"--faults 0", `faults is 0, want from 1 to 1000`},
		{"--seeds 0", `seeds is 0, want from 1 to 1000000`},
		{"--values 1s", `--values with 0 parameters, want one, such as lease`},
		{"lease nodes --values 1s", `--values with 2 parameters, want one, such as lease`},
		{"lease --values 1s,x", `lease has the value "x", want a duration, such as 1.5s or 20ms`},
		{"latency --values 0s", `latency has the value "0s", want values above zero: the axis is logarithmic`},
		{"lease --by lease=1s", `want one other than lease`},
		{"loss --by resend=1h", `loss=0% with resend=1h: simba: invalid parameters: renewals are resent after 1h`},
		{"nodes --values 99", `nodes=99: nodes is 99, want from 2 to 50`},
		{"lease --out " + file, `--out: mkdir `},
	} {
		out, _, err := callExperiment(ended, strings.Fields(tt.args)...)
		if err == nil || !strings.Contains(err.Error(), tt.want) || out != "" {
			t.Errorf("%s: got %v and %q on stdout, want %s", tt.args, err, out, tt.want)
		}
	}
}

// TestInterruptedExperiment: an experiment ends with its context.
func TestInterruptedExperiment(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, _, err := callExperiment(ctx, "lease"); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v, want %v", err, context.Canceled)
	}
}

// TestDocumentedExperiments runs each experiment whose table a page shows, and compares the two.
func TestDocumentedExperiments(t *testing.T) {
	testtier.Long(t)
	page, err := os.ReadFile("../../docs/experiments.md")
	if err != nil {
		t.Fatal(err)
	}
	blocks := regexp.MustCompile("(?s)\\$ go run ./cmd/simba-sim experiment ([^\n]*)\n(.*?)```").FindAllStringSubmatch(string(page), -1)
	if len(blocks) == 0 {
		t.Fatal("the page has no experiment")
	}
	for _, block := range blocks {
		got, _, err := callExperiment(t.Context(), strings.Fields(block[1])...)
		if _, table, _ := strings.Cut(got, "\n"); err != nil || block[2] == "" || !strings.HasPrefix(table, block[2]) {
			t.Errorf("experiment %s: %v; the page differs from:\n%s", block[1], err, table)
		}
	}
}
