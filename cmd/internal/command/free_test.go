//go:build unix

package command

import (
	"context"
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/memory"
	"github.com/simba-go/simba/cmd/internal/exit"
	"github.com/simba-go/simba/cmd/internal/stores"
	"github.com/simba-go/simba/internal/testkit/servers"
)

// workUntilKilled appends its token to the journal until it is killed. It ignores SIGTERM.
const workUntilKilled = `trap "" TERM; echo "begin $SIMBA_TOKEN"; while echo "work $SIMBA_TOKEN" >>journal; do sleep 0.01; done`

// TestFree: the next process gets the lease when the last holder does not rely on it any more, also if it is frozen, or if its CMD
// ignores SIGTERM. So two CMDs never run at the same time.
func TestFree(t *testing.T) {
	t.Parallel()
	for _, frozen := range []bool{false, true} {
		t.Run(fmt.Sprintf("frozen %t", frozen), func(t *testing.T) {
			t.Parallel()
			w, server := startRedis(t)
			w.run("migrate", "--new")
			first := w.start("run", "x", "--id", "first", "--lease", shortLease, "--", "sh", "-c", workUntilKilled)
			token := first.beginToken()
			w.waitForJournal(token, 5)
			second := w.start("run", "x", "--id", "second", "--lease", shortLease, "--log-level", "error", "--", "sh", "-c", workUntilKilled)
			w.waitFor("the second one to wait", func() bool { return queueLength(t, server, "x") == 1 })
			if frozen {
				first.freeze()
			}
			code, stdout, stderr := w.run("free", "x", "--yes")
			if want := fmt.Sprintf("first has lost \"x\" (token %d). second holds it now, with token ", token); code != 0 || !strings.HasPrefix(stdout, want) {
				t.Errorf("exit code %d, got %q, want %q; stderr %q", code, stdout, want, stderr)
			}
			if !strings.Contains(stderr, "first has lost the lease; waiting for ") {
				t.Errorf("stderr: %q", stderr)
			}
			next := second.beginToken()
			w.waitForJournal(next, 20)
			w.checkJournal()
			if frozen {
				first.signal(syscall.SIGCONT)
			}
			w.waitFor("the first one to notice", func() bool { return strings.Contains(first.stderr.String(), "revoked") })
			for _, p := range []*process{first, second} {
				p.signal(syscall.SIGTERM)
				p.cmd.Process.Signal(syscall.SIGINT) // fails if the first signal has ended the process
				p.wait()
			}
		})
	}
}

// queueLength returns how many sessions wait for a lease in the namespace of startRedis.
func queueLength(t *testing.T, server *servers.Server, name string) int64 {
	t.Helper()
	c := redis.NewClient(&redis.Options{Addr: server.Addr, Password: "tiger", DB: 2})
	defer c.Close()
	n, err := c.ZCard(t.Context(), "{orders}:queue:"+name).Result()
	if err != nil {
		t.Fatal(err)
	}
	return n
}

// TestFreeTwice: a second simba free does not take the lease from the first one, which would keep it for longer.
func TestFreeTwice(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	p := w.start("run", "x", "--id", "frozen", "--lease", "1h", "--", "sh", "-c", exitsOnTerm)
	p.beginToken()
	p.freeze()
	first := w.start("free", "x", "--yes")
	w.waitFor("simba free to hold the lease", func() bool { return w.status("x").Holder == "simba free" })
	token := w.status("x").Token
	if code, _, stderr := w.run("free", "x", "--yes"); code != exit.NotLeading || !strings.Contains(stderr, "another simba free") {
		t.Errorf("exit code %d, stderr %q", code, stderr)
	}
	if h := w.status("x"); h.Token != token {
		t.Errorf("the lease is %+v, want token %d", h, token)
	}
	first.signal(syscall.SIGTERM)
	first.wait()
	if out := w.mustRun("free", "x", "--yes", "--now"); !strings.HasSuffix(out, "No process waits for it.\n") {
		t.Errorf("with --now: %q", out)
	}
	p.signal(syscall.SIGKILL)
	p.wait()
}

// TestFreeNow: with --now, the lease of a holder that was killed is free at once.
func TestFreeNow(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	p := w.start("run", "x", "--id", "dead", "--lease", "1h", "--await-expiry", "--", "sh", "-c", exitsOnTerm)
	p.beginToken()
	p.signal(syscall.SIGKILL)
	p.wait()
	if out := w.mustRun("free", "x", "--yes", "--now"); !strings.HasSuffix(out, "No process waits for it.\n") {
		t.Errorf("got %q", out)
	}
	if !w.vacant("x") {
		t.Error("the lease is held")
	}
}

// TestFreeRefuses: without --yes, simba free needs a terminal.
func TestFreeRefuses(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	p := w.start("lock", "x", "--id", "the-lock", "--", "sh", "-c", exitsOnInput)
	token := p.beginToken()
	if code, _, stderr := w.run("free", "x"); code != exit.Usage || !strings.Contains(stderr, "add --yes") {
		t.Errorf("without a terminal: exit code %d, %q", code, stderr)
	}
	if code, _, stderr := w.run("free", "y", "--yes"); code != exit.NotLeading || stderr != `simba: no process holds "y"` {
		t.Errorf("a free lease: exit code %d, %q", code, stderr)
	}
	if h := w.status("x"); h.Token != token {
		t.Errorf("the lease is %+v, want token %d", h, token)
	}
	p.writeLine("0")
	p.expectExit(0)
}

// openRecorder records for how long a session was asked.
type openRecorder struct {
	*memory.Store
	lease time.Duration
}

func (r *openRecorder) Open(ctx context.Context, lease time.Duration, label string) (backend.Grant, error) {
	r.lease = lease
	return r.Store.Open(ctx, lease, label)
}

// TestFreeAfterALongQuestion: the holder may have renewed its session while simba free waited for the confirmation. If simba free is killed
// then, its own session must still last until the holder does not rely on the lease any more.
func TestFreeAfterALongQuestion(t *testing.T) {
	store := &openRecorder{Store: memory.New()}
	ctx := t.Context()
	grant, err := store.Open(ctx, time.Minute, "holder")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := store.Acquire(ctx, grant.Session, []string{"x"}, backend.Each); err != nil {
		t.Fatal(err)
	}
	holders, err := store.Inspect(ctx, []string{"x"})
	if err != nil {
		t.Fatal(err)
	}
	seen := simba.Holder(holders[0])
	seen.Remaining = time.Second // when the question was asked
	a := &app{global: globalFlags{lease: time.Second}}
	if _, err := a.takeAway(ctx, stores.Location{}, store, freePlan{holders: []simba.Holder{seen}, now: true}); err != nil {
		t.Fatal(err)
	}
	if store.lease < time.Minute {
		t.Errorf("simba free opened a session for %v, want at least the lease of the holder", store.lease)
	}
}
