//go:build unix

package command

import (
	"fmt"
	"strings"
	"syscall"
	"testing"

	"github.com/simba-go/simba/cmd/internal/exit"
	"github.com/simba-go/simba/internal/testkit/testtier"
)

// TestStepDown: the leader stops CMD, then another process takes over, and the old leader contends again later.
func TestStepDown(t *testing.T) {
	testtier.Long(t)
	t.Parallel()
	for _, args := range [][]string{{"run", "x"}, {"run", "x", "--policy", "restart"}, {"schedule", "x", "--every", "1ms"}} {
		t.Run(strings.Join(args, " "), func(t *testing.T) {
			t.Parallel()
			w := newTestEnv(t)
			args := append(args, "--renew-interval", "1s", "--", "sh", "-c", writesJournal)
			first := w.start(args...)
			token := first.beginToken()
			w.waitForJournal(token, 5)
			second := w.start(args...)

			stdout := w.mustRun("stepdown", "x", "--for", "1h")
			next := second.beginToken() // at once, although the lease is 15 s
			if next <= token {
				t.Errorf("token %d after %d", next, token)
			}
			if !strings.Contains(stdout, "has stepped down from \"x\"") || !strings.Contains(first.stderr.String(), "as requested by an operator") {
				t.Errorf("stepdown prints %q, and the leader logs %q", stdout, first.stderr)
			}
			w.waitForJournal(next, 5)

			// Now only one process contends, so it leads again after it has stepped down.
			w.mustRun("stepdown", "x", "--for", "0s")
			last := second.beginToken()
			w.waitForJournal(last, 5)
			w.checkJournal()
			for _, p := range []*process{first, second} {
				p.signal(syscall.SIGTERM)
				p.wait()
			}
		})
	}
}

// TestStepDownOfPartition: CMD of one partition starts again in a new term, and the others continue.
func TestStepDownOfPartition(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	p := w.share("first", 2, reportsPartition)
	p.expectPartitions(2, "begin %d of 2")
	before := []holderJSON{w.status("g:0"), w.status("g:1")}
	want := fmt.Sprintf("first has stepped down from \"g:1\" (token %d) and contends again immediately.\n", before[1].Token)
	if out := w.mustRun("stepdown", "g:1"); out != want {
		t.Errorf("got %q, want %q", out, want)
	}
	p.expectLine("end 1")
	if got := p.expectPartitions(1, "begin %d of 2"); got[0] != 1 {
		t.Errorf("partition %d began again, want 1", got[0])
	}
	if h := w.status("g:0"); h.Token != before[0].Token {
		t.Errorf("the other partition has token %d, and had %d", h.Token, before[0].Token)
	}
	for _, args := range [][]string{{"stepdown", "g"}, {"free", "g", "--yes"}} {
		if code, _, stderr := w.run(args...); code != exit.Usage || !strings.Contains(stderr, `"g" is a group; name one of its partitions, such as g:0`) {
			t.Errorf("%q: exit code %d, %q", args, code, stderr)
		}
	}
	p.signal(syscall.SIGTERM)
	p.expectExit(0)
}

// TestStepDownWaitsForCommand: simba stepdown waits until CMD has ended.
func TestStepDownWaitsForCommand(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	p := w.start("run", "x", "--grace", "1h", "--lease", "1h", "--renew-interval", "1s", "--", "sh", "-c",
		`trap "echo asked; read line; exit 0" TERM; echo "begin $SIMBA_TOKEN"; while :; do sleep 0.01; done`)
	token := p.beginToken()
	caller := w.start("stepdown", "x", "--for", "1h")
	p.expectLine("asked")
	if h := w.status("x"); !h.Held || h.Token != token {
		t.Errorf("%+v while CMD ends", h)
	}
	// The handover continues without the caller.
	caller.signal(syscall.SIGINT)
	caller.expectExit(130)
	if h := w.status("x"); !h.Held || h.Token != token {
		t.Errorf("%+v while CMD ends", h)
	}
	p.writeLine("")
	w.waitFor("the lease to be free", func() bool { return w.vacant("x") })
	// simba contends again, although CMD has exited with 0, because simba had stopped it.
	p.signal(syscall.SIGTERM)
	p.expectExit(143)
}

// TestStepDownOnce: with --once, simba exits after it has stepped down.
func TestStepDownOnce(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	p := w.start("run", "x", "--once", "--renew-interval", "1s", "--", "sh", "-c", exitsOnTerm)
	p.beginToken()
	w.mustRun("stepdown", "x")
	p.expectLine("asked")
	p.expectExit(3)
}

// TestStepDownKillsAfterGrace: a CMD that ignores SIGTERM is killed after the grace.
func TestStepDownKillsAfterGrace(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	p := w.start("run", "x", "--grace", "50ms", "--lease", "1h", "--renew-interval", "1s", "--", "sh", "-c", ignoresTerm)
	p.beginToken()
	w.mustRun("stepdown", "x", "--for", "1h")
	if !w.vacant("x") {
		t.Error("the lease was not released")
	}
	p.signal(syscall.SIGTERM)
	p.expectExit(143)
	p.readRest()
}

// TestStepDownNotLeading: simba stepdown does not affect processes that wait, that lead another name or the same name in another
// store, or that hold a lock.
func TestStepDownNotLeading(t *testing.T) {
	t.Parallel()
	w, elsewhere := newTestEnv(t), newTestEnv(t)
	holder := w.start("lock", "x", "--id", "the-lock", "--lease", shortLease, "--", "sh", "-c", exitsOnInput)
	holder.beginToken()
	waiter := w.start("run", "x", "--", "sh", "-c", exitsOnTerm)
	other := w.start("run", "y", "--", "sh", "-c", exitsOnTerm)
	other.beginToken()
	otherStore := elsewhere.start("run", "x", "--", "sh", "-c", exitsOnTerm)
	otherStore.beginToken()
	code, stdout, stderr := w.run("stepdown", "x")
	if code != 68 || stdout != "" || !strings.HasPrefix(stderr, `simba: "x" is held by the-lock (session `) ||
		!strings.HasSuffix(strings.TrimSpace(stderr), "take the lease away with simba free") {
		t.Errorf("exit code %d, %q, %q", code, stdout, stderr)
	}
	if code, _, stderr := w.run("stepdown", "z"); code != 68 || strings.TrimSpace(stderr) != `simba: no process leads "z"` {
		t.Errorf("exit code %d, %q", code, stderr)
	}
	for _, p := range []*process{other, otherStore} { // still running
		p.signal(syscall.SIGTERM)
		p.expectLine("asked")
		p.expectExit(3)
	}
	waiter.signal(syscall.SIGTERM)
	waiter.expectExit(143)
	holder.writeLine("0")
	holder.expectExit(0)
}

// TestStepDownOfFrozenAndKilled: neither a frozen leader nor a killed one confirms the request.
func TestStepDownOfFrozenAndKilled(t *testing.T) {
	testtier.Long(t)
	t.Parallel()
	w := newTestEnv(t)
	p := w.start("run", "x", "--lease", "4s", "--", "sh", "-c", exitsOnTerm)
	p.beginToken()
	p.freeze()
	code, _, stderr := w.run("stepdown", "x")
	if code != 68 || !strings.Contains(stderr, "before it confirmed") && !strings.Contains(stderr, "no process leads") {
		t.Errorf("frozen: exit code %d, %q", code, stderr)
	}
	p.signal(syscall.SIGKILL)
	p.wait()
	// A killed leader looks like a slow one until its lease is over.
	q := w.start("run", "y", "--lease", "4s", "--await-expiry", "--", "sh", "-c", exitsOnTerm)
	q.beginToken()
	q.signal(syscall.SIGKILL)
	q.wait()
	code, _, stderr = w.run("stepdown", "y")
	if code != 68 || !strings.Contains(stderr, "before it confirmed") && !strings.Contains(stderr, "no process leads") {
		t.Errorf("killed: exit code %d, %q", code, stderr)
	}
}
