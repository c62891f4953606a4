//go:build unix

package command

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/simba-go/simba/cmd/internal/exit"
)

// lockUntilInput starts simba lock x with a CMD that prints its slot and waits for a line.
func (w *testEnv) lockUntilInput(id string, flags ...string) *process {
	return w.start(slices.Concat([]string{"lock", "x", "--id", id}, flags, []string{"--", "sh", "-c", `echo "slot=$SIMBA_SLOT"; read line`})...)
}

func (w *testEnv) expectLockFails(code int, text string, flags ...string) {
	w.t.Helper()
	got, _, stderr := w.run(slices.Concat([]string{"lock", "x", "--timeout", "0"}, flags, []string{"--", "true"})...)
	if got != code || !strings.Contains(stderr, text) {
		w.t.Errorf("%v: got %d and %q, want %d and %q", flags, got, stderr, code, text)
	}
}

// awaitLockLine waits until simba status has this one line, with and without the name.
func (w *testEnv) awaitLockLine(line string) {
	w.t.Helper()
	want := regexp.MustCompile("^LOCK .*\n" + strings.ReplaceAll(line, " ", " +") + "\n$")
	w.waitFor(line, func() bool {
		return want.MatchString(w.mustRun("status")) && want.MatchString(w.mustRun("status", "x"))
	})
}

func TestLockWithLimit(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	a := w.lockUntilInput("a", "--limit", "1")
	a.expectLine("slot=0")
	w.lockUntilInput("b", "--limit", "2").expectLine("slot=1")
	w.expectLockFails(75, "all 2 permits are taken", "--limit", "2")
	c := w.lockUntilInput("c", "--limit", "2")
	w.awaitLockLine("x semaphore 2 a, b c")
	a.writeLine("")
	a.expectExit(0)
	c.expectLine("slot=0")
	w.expectLockFails(exit.Usage, "only one of", "--limit", "2", "--shared")
	w.expectLockFails(exit.Usage, "unknown flag", "--change-limit")
	w.expectLockFails(exit.Usage, "want 1 to 500", "--limit", "501")
}

func TestLockSharedAndExclusive(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	reader := w.lockUntilInput("a", "--shared")
	reader.expectLine("slot=")
	w.mustRun("lock", "x", "--shared", "--timeout", "0", "--", "true")
	w.expectLockFails(75, `held by "a"`)
	w.expectLockFails(75, `held by "a"`, "--exclusive")
	writer := w.lockUntilInput("b")
	w.awaitLockLine("x shared 1 a b")
	reader.writeLine("")
	writer.expectLine("slot=")
	if got := w.mustRun("status"); !regexp.MustCompile(`^NAME .*\nx +b +\d+ .*\n$`).MatchString(got) {
		t.Errorf("got the status %q, want one row with the writer and its token", got)
	}
	if got := w.mustRun("status", "--json"); strings.Contains(got, ":reader.") {
		t.Errorf("got the status %s, want only the lease x", got)
	}
	w.expectLockFails(75, `"x" is held by "b"`)
	w.expectLockFails(75, `held by "b"`, "--shared")
}

func TestLockWithLongestName(t *testing.T) {
	t.Parallel()
	w, name := newTestEnv(t), strings.Repeat("x", 128)
	w.start("lock", name, "--id", "a", "--limit", "2", "--", "sh", "-c", "echo started; read line").expectLine("started")
	want := regexp.MustCompile("^LOCK .*\n" + name + " +semaphore +1 +a ")
	if got := w.mustRun("status", name); !want.MatchString(got) {
		t.Errorf("got %q", got)
	}
}
