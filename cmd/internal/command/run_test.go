//go:build unix

package command

import (
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/simba-go/simba/internal/testkit/testtier"
)

func TestRunUntilSuccess(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	// It fails twice, each time in a new term.
	const script = `echo "begin $SIMBA_TOKEN"; n=$(cat tries 2>/dev/null); echo "$n." >tries; case "$n" in ..) exit 0;; *) exit 9;; esac`
	p := w.start("run", "x", "--", "sh", "-c", script)
	a, b, c := p.beginToken(), p.beginToken(), p.beginToken()
	if a >= b || b >= c {
		t.Errorf("the tokens are %d, %d, %d; they must grow", a, b, c)
	}
	p.expectExit(0)
	if got := p.readRest(); got != "" {
		t.Errorf("CMD ran again: %q", got)
	}
	if stderr := p.stderr.String(); strings.Count(stderr, "contending again") != 2 || strings.Count(stderr, "exit code 9") != 2 {
		t.Errorf("stderr: %q", stderr)
	}
	if !w.vacant("x") {
		t.Error("the lease was not released")
	}
}

func TestRunOnce(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	p := w.start("run", "x", "--once", "--", "sh", "-c", `echo "begin $SIMBA_TOKEN"; exit 9`)
	p.beginToken()
	p.expectExit(9)
	if got := p.readRest(); got != "" {
		t.Errorf("CMD ran again: %q", got)
	}
}

// TestRunStepsDownOnFailure: when CMD fails, another process takes over.
func TestRunStepsDownOnFailure(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	first := w.start("run", "x", "--", "sh", "-c", `echo "begin $SIMBA_TOKEN"; [ -e failed ] || read line; >failed; exit 1`)
	token := first.beginToken()
	second := w.start("run", "x", "--", "sh", "-c", exitsOnTerm)
	first.writeLine("")
	if next := second.beginToken(); next <= token {
		t.Errorf("token %d after %d", next, token)
	}
	second.signal(syscall.SIGTERM)
	second.expectLine("asked")
	second.expectExit(3)
}

// TestRunPolicies checks what simba does after CMD has ended, with success and with failure.
func TestRunPolicies(t *testing.T) {
	testtier.Long(t)
	t.Parallel()
	for _, code := range []string{"0", "9"} {
		script := `echo "begin $SIMBA_TOKEN"; exit ` + code
		t.Run("hold after "+code, func(t *testing.T) {
			t.Parallel()
			w := newTestEnv(t)
			p := w.start("run", "x", "--policy", "hold", "--log-level", "info", "--", "sh", "-c", script)
			token := p.beginToken()
			waitUntilHolding := func(times int) {
				t.Helper()
				w.waitFor("simba to hold the lease without CMD", func() bool {
					return strings.Count(p.stderr.String(), "holding the lease without CMD") == times
				})
			}
			waitUntilHolding(1)
			if h := w.status("x"); !h.Held || h.Token != token {
				t.Errorf("%+v, want the token %d", h, token)
			}
			// CMD runs again in the next term.
			if err := w.store().CloseSession(t.Context(), w.status("x").Session); err != nil {
				t.Fatal(err)
			}
			if next := p.beginToken(); next <= token {
				t.Errorf("token %d after %d", next, token)
			}
			waitUntilHolding(2)
			p.signal(syscall.SIGTERM)
			p.expectExit(143)
			if got := p.readRest(); got != "" {
				t.Errorf("CMD ran again: %q", got)
			}
		})
		t.Run("restart after "+code, func(t *testing.T) {
			t.Parallel()
			w := newTestEnv(t)
			p := w.start("run", "x", "--policy", "restart", "--", "sh", "-c", script)
			token := p.beginToken()
			for range 3 {
				if again := p.beginToken(); again != token {
					t.Errorf("token %d after %d", again, token)
				}
			}
			p.signal(syscall.SIGTERM)
			p.wait()
		})
		t.Run("stepdown after "+code, func(t *testing.T) {
			t.Parallel()
			w := newTestEnv(t)
			p := w.start("run", "x", "--policy", "stepdown", "--", "sh", "-c", script)
			token := p.beginToken()
			for range 3 {
				next := p.beginToken()
				if next <= token {
					t.Errorf("token %d after %d", next, token)
				}
				token = next
			}
			p.signal(syscall.SIGTERM)
			p.wait()
		})
	}
}

// writesJournal is a CMD that appends its token to a file until it gets SIGTERM.
const writesJournal = `trap "exit 0" TERM; echo "begin $SIMBA_TOKEN"; while echo "work $SIMBA_TOKEN" >>journal; do sleep 0.01; done`

func TestRunHandsOver(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	first := w.start("run", "x", "--", "sh", "-c", writesJournal)
	token := first.beginToken()
	w.waitForJournal(token, 5)
	second := w.start("run", "x", "--", "sh", "-c", writesJournal)
	first.signal(syscall.SIGTERM)
	first.expectExit(0)
	next := second.beginToken() // at once, although the lease is 15 s
	if next <= token {
		t.Errorf("token %d after %d", next, token)
	}
	w.waitForJournal(next, 5)
	second.signal(syscall.SIGTERM)
	second.expectExit(0)
	w.checkJournal()
}

func TestRunTakesOverAfterKill(t *testing.T) {
	testtier.Long(t)
	t.Parallel()
	w := newTestEnv(t)
	first := w.start("run", "x", "--lease", shortLease, "--await-expiry", "--", "sh", "-c", writesJournal)
	token := first.beginToken()
	w.waitForJournal(token, 5)
	second := w.start("run", "x", "--lease", shortLease, "--", "sh", "-c", writesJournal)
	first.signal(syscall.SIGKILL)
	next := second.beginToken()
	if next <= token {
		t.Errorf("token %d after %d", next, token)
	}
	first.readRest() // returns when its CMD is gone
	w.waitForJournal(next, 5)
	second.signal(syscall.SIGTERM)
	second.expectExit(0)
	w.checkJournal()
}

// TestRunContendsAgainAfterFreeze: a leader that was frozen for longer than its lease has lost CMD, and contends again.
func TestRunContendsAgainAfterFreeze(t *testing.T) {
	testtier.Long(t)
	t.Parallel()
	w := newTestEnv(t)
	first := w.start("run", "x", "--lease", shortLease, "--", "sh", "-c", writesJournal)
	token := first.beginToken()
	first.freeze()
	second := w.start("run", "x", "--lease", shortLease, "--", "sh", "-c", writesJournal)
	next := second.beginToken()
	first.signal(syscall.SIGCONT)
	w.waitFor("the first to notice", func() bool { return strings.Contains(first.stderr.String(), "contending again") })
	w.waitForJournal(next, 5)
	second.signal(syscall.SIGTERM)
	second.expectExit(0)
	last := first.beginToken()
	if token >= next || next >= last {
		t.Errorf("the tokens are %d, %d, %d; they must grow", token, next, last)
	}
	first.signal(syscall.SIGTERM)
	first.expectExit(0)
	w.checkJournal()
}

// TestRunContinuesAfterStoreFailure: while the store is unavailable, simba stops CMD in time, and runs it again afterwards.
func TestRunContinuesAfterStoreFailure(t *testing.T) {
	testtier.Long(t)
	t.Parallel()
	w := newTestEnv(t)
	p := w.start(append(strings.Fields("run x "+longNotice), "--", "sh", "-c", `sleep 1000 & trap "echo asked; exit 0" TERM; `+beginsAndWaits)...)
	token := p.beginToken()
	for _, ending := range []string{"", "-wal", "-shm"} { // the files of one database
		if err := os.Rename(w.path("leases.db"+ending), w.path("gone"+ending)); err != nil {
			t.Fatal(err)
		}
	}
	p.expectLine("asked")
	if next := p.beginToken(); next <= token { // in a new database
		t.Errorf("token %d after %d", next, token)
	}
	p.signal(syscall.SIGTERM)
	p.expectLine("asked")
	p.expectExit(0)
}
