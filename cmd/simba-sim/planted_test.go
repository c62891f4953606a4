package main

import (
	"encoding/json"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/simba-go/simba/internal/testkit/testtier"
	"github.com/simba-go/simba/sim"
)

// buggyCommand is simba-sim with a bug in the library: deadlines count from the answer to a renewal, and not from the request.
type buggyCommand struct {
	t      *testing.T
	binary string
	folder string // its working directory
}

func buildBuggyCommand(t *testing.T) *buggyCommand {
	t.Helper()
	file, err := filepath.Abs("../../session/lifecycle.go")
	if err != nil {
		t.Fatal(err)
	}
	source, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	const right, wrong = "Deadline(sentAt, r.Remaining)", "Deadline(ctx.Now(), r.Remaining)"
	if strings.Count(string(source), right) != 1 {
		t.Fatalf("%s does not contain %q once: plant another bug", file, right)
	}
	folder := t.TempDir()
	p := &buggyCommand{t: t, binary: filepath.Join(folder, "simba-sim.exe"), folder: t.TempDir()}
	bug, overlay := filepath.Join(folder, "lifecycle.go"), filepath.Join(folder, "overlay.json")
	replace, err := json.Marshal(map[string]map[string]string{"Replace": {file: bug}})
	if err != nil {
		t.Fatal(err)
	}
	for name, content := range map[string]string{bug: strings.Replace(string(source), right, wrong, 1), overlay: string(replace)} {
		if err := os.WriteFile(name, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if out, err := exec.CommandContext(t.Context(), "go", "build", "-buildvcs=false", "-overlay", overlay, "-o", p.binary, ".").CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return p
}

// run runs the command, and fails the test unless that exits with the code.
func (p *buggyCommand) run(code int, args ...string) (out, errs string) {
	p.t.Helper()
	var o, e strings.Builder
	cmd := exec.CommandContext(p.t.Context(), p.binary, args...)
	cmd.Dir, cmd.Stdout, cmd.Stderr = p.folder, &o, &e
	err := cmd.Run()
	if exit := (*exec.ExitError)(nil); err != nil && !errors.As(err, &exit) {
		p.t.Fatal(err)
	}
	if got := cmd.ProcessState.ExitCode(); got != code {
		p.t.Fatalf("%v exits with %d, want %d\n%s%s", args, got, code, &o, &e)
	}
	return o.String(), e.String()
}

func (p *buggyCommand) read(name string) trace {
	p.t.Helper()
	t, err := readTrace(filepath.Join(p.folder, name))
	if err != nil {
		p.t.Fatal(err)
	}
	return t
}

var (
	advice = regexp.MustCompile(`(?m)^  go run ./cmd/simba-sim (.+)$`)
	ending = regexp.MustCompile(`(?s)\nViolated: invariant (\d+), .*, hash ([0-9a-f]{16})\.\n`)
)

// TestPlantedBug: a sweep finds the bug, and the commands that it prints work on its trace.
func TestPlantedBug(t *testing.T) {
	testtier.Long(t)
	p := buildBuggyCommand(t)
	out, errs := p.run(exitFailed, "sweep", "--seeds", "200", "--workers", "2")
	if !strings.Contains(errs, `invariant 2 "deadline before expiry"`) || strings.Contains(out, "No invariant was violated") {
		t.Fatalf("the sweep ends with\n%s\nand prints\n%s", errs, out)
	}
	commands := advice.FindAllStringSubmatch(out, -1)
	if len(commands) != 3 {
		t.Fatalf("the sweep prints the commands %q, want run, shrink and replay", commands)
	}
	files, err := filepath.Glob(filepath.Join(p.folder, "violation-*.json"))
	if err != nil || len(files) != 1 {
		t.Fatalf("the sweep writes %v: %v", files, err)
	}
	file := filepath.Base(files[0])
	found := p.read(file)
	if found.Invariant != sim.DeadlineBeforeExpiry.Number || found.Seed == nil || found.What == "" || found.Description != sim.DeadlineBeforeExpiry.Description {
		t.Errorf("the trace has %+v", found)
	}
	want := ending.FindStringSubmatch(out)
	if want == nil {
		t.Fatalf("the sweep prints\n%s", out)
	}

	again, _ := p.run(exitFailed, strings.Fields(commands[0][1])...)
	replayed, _ := p.run(exitFailed, "replay", file)
	for what, out := range map[string]string{"run": again, "replay": replayed} {
		if got := ending.FindStringSubmatch(out); got == nil || got[2] != want[2] || got[1] != want[1] {
			t.Errorf("%s ends with %q, want the hash %s and invariant %s", what, got, want[2], want[1])
		}
	}

	shrunk, _ := p.run(0, strings.Fields(commands[1][1])...)
	small := p.read(shrunkPath(file))
	if small.Invariant != found.Invariant || len(small.Decisions) == 0 || len(small.Decisions) > len(found.Decisions)/2 || small.Seed == nil || *small.Seed != *found.Seed {
		t.Errorf("shrunk from %d decisions to %d, which violate invariant %d:\n%s", len(found.Decisions), len(small.Decisions), small.Invariant, shrunk)
	}
	out, _ = p.run(exitFailed, strings.Fields(commands[2][1])...)
	if got := ending.FindStringSubmatch(out); got == nil || got[1] != want[1] {
		t.Errorf("the smaller trace ends with %q", got)
	}
	page, err := os.ReadFile(filepath.Join(p.folder, strings.TrimSuffix(file, ".json")+"-small.html"))
	if err != nil || !strings.Contains(string(page), sim.DeadlineBeforeExpiry.Name) {
		t.Errorf("the page has %d bytes, and does not name the invariant: %v", len(page), err)
	}

	// One worker finds the same seed, and a shrink that is cut short still has the violation.
	alone, _ := p.run(exitFailed, "sweep", "--seeds", "200", "--workers", "1", "--json")
	var result struct {
		FailedSeed uint64
		Invariant  int
		What       string
	}
	if err := json.Unmarshal([]byte(alone), &result); err != nil || result.FailedSeed != *found.Seed || result.Invariant != found.Invariant || result.What != found.What {
		t.Errorf("one worker finds %+v: %v", result, err)
	}
	p.run(0, "shrink", "--limit", "1", "--out", "hardly.json", file)
	if hardly := p.read("hardly.json"); hardly.Invariant != found.Invariant {
		t.Errorf("after one try, invariant %d is violated", hardly.Invariant)
	}
}
