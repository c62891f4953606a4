//go:build unix

package command

import (
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/simba-go/simba/cmd/internal/exit"
)

const nestedWarning = "the simba that has started this command holds the lock"

func nestedLock(outer, inner string) []string {
	return slices.Concat(strings.Fields("lock "+outer+" --"), []string{binary}, strings.Fields("lock "+inner+" -- true"))
}

func TestNestedLockWarnsIfItIsRefused(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	for _, c := range []struct {
		outer, inner   string
		code, warnings int
	}{
		{"x", "x --timeout 0 --skipped-code 0", 0, 1},
		{"x", "x --timeout 1ms", exit.NotAcquired, 1},
		{"x --limit 1", "x --limit 1 --timeout 0", exit.NotAcquired, 1},
		{"x --shared", "x --exclusive --timeout 0", exit.NotAcquired, 1},
		{"x --exclusive", "x --shared --timeout 0", exit.NotAcquired, 1},
		{"x --limit 2", "x --limit 2", 0, 0},
		{"x --shared", "x --shared", 0, 0},
	} {
		code, _, stderr := w.run(nestedLock(c.outer, c.inner)...)
		if code != c.code || strings.Count(stderr, nestedWarning) != c.warnings {
			t.Errorf("%+v: got the exit code %d and %q", c, code, stderr)
		}
	}
}

func TestNestedLockWarnsOnceAndWaits(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	outer := w.start("lock", "x", "--", "sh", "-c", `echo $SIMBA_SESSION; read line`)
	w.env = append(w.env, "SIMBA_NAME=x", "SIMBA_SESSION="+outer.line())
	inner := w.start("lock", "x", "--", "sh", "-c", exitsOnTerm)
	w.waitFor("the warning", func() bool { return strings.Contains(inner.stderr.String(), nestedWarning) })
	outer.writeLine("")
	inner.beginToken()
	// The variables have outlasted their lock, and the holder is a different one.
	w.mustRun("lock", "x", "--timeout", "0", "--skipped-code", "0", "--", "false")
	inner.signal(syscall.SIGTERM)
	inner.expectExit(3)
	if stderr := inner.stderr.String(); strings.Count(stderr, nestedWarning) != 1 {
		t.Errorf("got %q, want one warning", stderr)
	}
}
