//go:build unix

package command

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/sqlite"
	"github.com/simba-go/simba/internal/testkit/servers"
	"github.com/simba-go/simba/internal/testkit/testtier"
)

// TestTermLost: the store reports that the lease is lost.
func TestTermLost(t *testing.T) {
	testtier.Long(t)
	for what, lose := range map[string]func(*sqlite.Store, holderJSON) error{
		"TAKEN_OVER": func(s *sqlite.Store, h holderJSON) error {
			return s.Release(t.Context(), h.Session, []backend.Lease{{Name: h.Name, Token: h.Token}})
		},
		"SESSION_EXPIRED": func(s *sqlite.Store, h holderJSON) error {
			return s.CloseSession(t.Context(), h.Session)
		},
	} {
		for _, args := range [][]string{{"lock"}, {"run", "--once"}} {
			t.Run(what+" "+args[0], func(t *testing.T) {
				t.Parallel()
				w := newTestEnv(t)
				p := w.start(append(args, "x", "--renew-interval", "1s", "--", "sh", "-c", exitsOnTerm)...)
				p.beginToken()
				if err := lose(w.store(), w.status("x")); err != nil {
					t.Fatal(err)
				}
				p.expectLine("asked")
				p.expectExit(76)
				if stderr := p.stderr.String(); !strings.Contains(stderr, `simba: the term of "x" with token`) || !strings.Contains(stderr, what) {
					t.Errorf("got %q", stderr)
				}
			})
		}
	}
}

// TestTermLostIgnoresTerm: a CMD that ignores SIGTERM is killed after the grace.
func TestTermLostIgnoresTerm(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	p := w.start("lock", "x", "--renew-interval", "1s", "--grace", "0s", "--", "sh", "-c", ignoresTerm)
	p.beginToken()
	if err := w.store().CloseSession(t.Context(), w.status("x").Session); err != nil {
		t.Fatal(err)
	}
	p.expectExit(76)
	p.readRest()
}

// TestNotRenewed: renewals fail. CMD gets SIGTERM while no other process can have the lease.
func TestNotRenewed(t *testing.T) {
	testtier.Long(t)
	t.Parallel()
	w := newTestEnv(t)
	p := w.start(append(strings.Fields("lock x "+longNotice), "--", "sh", "-c", exitsOnTerm)...)
	p.beginToken()
	for _, ending := range []string{"", "-wal", "-shm", "-queue", "-next"} {
		if err := os.Rename(w.path("leases.db"+ending), w.path("gone"+ending)); err != nil && !os.IsNotExist(err) {
			t.Fatal(err)
		}
	}
	p.expectLine("asked")
	p.expectExit(76)
	if stderr := p.stderr.String(); !strings.Contains(stderr, "could not be renewed in time") {
		t.Errorf("got %q", stderr)
	}
}

// TestFrozen: a frozen simba cannot stop its CMD, but the guard kills CMD before another process begins. When simba continues, it
// reports the loss.
func TestFrozen(t *testing.T) {
	testtier.Long(t)
	t.Parallel()
	w := newTestEnv(t)
	// All processes append to one file, so that no clock is needed to order their entries.
	const script = `while echo "work $SIMBA_TOKEN" >>journal; do sleep 0.01; done`
	first := w.start("lock", "x", "--lease", shortLease, "--", "sh", "-c", `echo "begin $SIMBA_TOKEN"; `+script)
	token := first.beginToken()
	first.freeze()
	second := w.start("lock", "x", "--lease", shortLease, "--", "sh", "-c", `echo "begin $SIMBA_TOKEN"; `+script)
	next := second.beginToken()
	if next <= token {
		t.Errorf("token %d after %d", next, token)
	}
	w.waitForJournal(next, 10)
	first.signal(syscall.SIGCONT)
	first.expectExit(76)
	first.readRest()
	w.waitForJournal(next, 20)
	second.signal(syscall.SIGTERM)
	second.wait()
	w.checkJournal()
}

func (w *testEnv) journal() []uint64 {
	w.t.Helper()
	text, err := os.ReadFile(w.path("journal"))
	if err != nil && !os.IsNotExist(err) {
		w.t.Fatal(err)
	}
	var tokens []uint64
	for line := range strings.Lines(string(text)) {
		token, err := strconv.ParseUint(strings.TrimSpace(strings.TrimPrefix(line, "work ")), 10, 64)
		if err != nil {
			w.t.Fatalf("the journal has the line %q", line)
		}
		tokens = append(tokens, token)
	}
	return tokens
}

// waitForJournal waits until there are at least count entries with the token.
func (w *testEnv) waitForJournal(token uint64, count int) {
	w.t.Helper()
	w.waitFor(fmt.Sprintf("%d entries with token %d", count, token), func() bool {
		n := 0
		for _, t := range w.journal() {
			if t == token {
				n++
			}
		}
		return n >= count
	})
}

// checkJournal fails the test if two CMDs have run at the same time.
func (w *testEnv) checkJournal() {
	w.t.Helper()
	var last uint64
	for i, token := range w.journal() {
		if token < last {
			w.t.Fatalf("entry %d has token %d, after one with token %d", i, token, last)
		}
		last = token
	}
}

// simba stops CMD shortly before the deadline. Like a lost term, that is no failure of the task.
func TestOutageIsNoFailureOfATask(t *testing.T) {
	testtier.Long(t)
	t.Parallel()
	w, server := startRedis(t)
	w.run("migrate", "--new")
	p := w.start(append(strings.Fields("run x "+longNotice), "--", "sh", "-c", exitsOnTerm)...)
	p.beginToken()
	servers.Check(t, server.Pause())
	p.expectLine("asked")
	servers.Check(t, server.Resume())
	p.beginToken()
	p.signal(syscall.SIGTERM)
	p.wait() // its results are written
	w.mustRun("jobs")
}
