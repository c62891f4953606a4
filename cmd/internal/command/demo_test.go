//go:build unix

package command

import (
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/simba-go/simba/internal/testkit/testtier"
)

// waitForLine returns the next line of the output that contains text.
func (p *process) waitForLine(text string) string {
	p.t.Helper()
	for {
		if line := p.line(); strings.Contains(line, text) {
			return line
		}
	}
}

// demoFolders returns the temporary folders of demos.
func (w *testEnv) demoFolders() []string {
	w.t.Helper()
	found, err := filepath.Glob(w.path("simba-*"))
	if err != nil {
		w.t.Fatal(err)
	}
	return found
}

func TestDemo(t *testing.T) {
	testtier.Long(t)
	t.Parallel()
	w := newTestEnv(t)
	p := w.start("demo")
	for _, text := range []string{
		"Three processes, one lease of 2s", "leads with token", "kill -9", "leads with token", "✓  takeover", "started",
		"SIGTERM", "leads with token", "✓  handover in", "had ended before", "the lease is free", "✓  never two leaders at once", "✓  tokens only grow",
	} {
		p.waitForLine(text)
	}
	p.expectExit(0)
	if rest := p.readRest(); rest != "" || p.stderr.String() != "" {
		t.Errorf("at the end: %q, stderr %q", rest, p.stderr)
	}
	if left := w.demoFolders(); len(left) > 0 {
		t.Errorf("the demo has left %q behind", left)
	}
}

// startedNodes returns the process ids of the three nodes by their names.
func (p *process) startedNodes() map[string]int {
	p.t.Helper()
	pids := make(map[string]int)
	for range 3 {
		fields := strings.Fields(p.waitForLine("started, pid"))
		pid, err := strconv.Atoi(fields[4])
		if err != nil {
			p.t.Fatal(err)
		}
		pids[fields[1]] = pid
	}
	return pids
}

// expectFailure waits until the demo has failed with an error that contains text.
func (p *process) expectFailure(text string) {
	p.t.Helper()
	p.expectExit(70)
	p.readRest()
	stderr := p.stderr.String() // on a busy machine there may be warnings before the last line
	if last := stderr[strings.LastIndex(stderr, "\n")+1:]; !strings.HasPrefix(last, "simba: ") || !strings.Contains(last, text) {
		p.t.Errorf("got %q, want %q in the last line", stderr, text)
	}
}

// TestDemoDetectsEndedProcess kills a node that does not lead.
func TestDemoDetectsEndedProcess(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	p := w.start("demo")
	pids := p.startedNodes()
	delete(pids, strings.Fields(p.waitForLine("leads with token"))[1])
	for name, pid := range pids {
		if err := syscall.Kill(pid, syscall.SIGKILL); err != nil {
			t.Fatal(err)
		}
		p.expectFailure(name + " has ended by itself, with exit code 137")
		return
	}
}

// TestDemoDetectsMissingTakeover freezes all nodes, so that none can take over.
func TestDemoDetectsMissingTakeover(t *testing.T) {
	testtier.Long(t)
	t.Parallel()
	w := newTestEnv(t)
	p := w.start("demo", "--lease", "1s")
	for _, pid := range p.startedNodes() {
		if err := syscall.Kill(pid, syscall.SIGSTOP); err != nil {
			t.Fatal(err)
		}
	}
	p.expectFailure("timed out waiting for a leader")
}

// The nodes end with the demo, however that ends.
func TestDemoLeavesNoProcesses(t *testing.T) {
	testtier.Long(t)
	t.Parallel()
	for _, sig := range []syscall.Signal{syscall.SIGKILL, syscall.SIGTERM} {
		w := newTestEnv(t)
		p := w.start("demo", "--store", "sqlite:"+w.path("leases.db"))
		p.waitForLine("leads with token")
		p.signal(sig)
		p.wait()
		p.readRest() // ends when no process is left that could write
		w.waitFor("the lease to be free", func() bool { return w.mustRun("status") == "No lease is held.\n" })
		if sig == syscall.SIGKILL {
			continue
		}
		p.expectExit(128 + int(sig))
		if left := w.demoFolders(); len(left) > 0 {
			t.Errorf("the demo has left %q behind", left)
		}
	}
}

func TestDemoWithoutStore(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	code, _, stderr := w.run("demo", "--store", "sqlite:/no/such/folder/x")
	if code != 69 || !strings.Contains(stderr, "the folder does not exist") {
		t.Errorf("exit code %d, stderr %q", code, stderr)
	}
	if left := w.demoFolders(); len(left) > 0 {
		t.Errorf("the demo has left %q behind", left)
	}
}
