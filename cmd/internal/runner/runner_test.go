//go:build unix

package runner

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/cmd/internal/child"
)

func TestTimeLeftForCommand(t *testing.T) {
	const validity = 14800 * time.Millisecond // of the default lease
	inVirtualTime(t, func(e *harness) {
		r, term := e.start(nil)
		t, ctx := e.t, e.t.Context()
		expectEqual(t, "the defaults", fmt.Sprint(r.settle, r.spread, r.stopMargin()), "100ms 1s 1.875s")
		done := make(chan struct{})
		time.AfterFunc(time.Minute, func() { close(done) })
		limit := &runLimit{term: term}
		expectEqual(t, "with renewals", r.await(ctx, nil, done, limit, nil), endedByItself)
		stopped, stop := context.WithCancel(ctx)
		stop()
		for range 50 { // select chooses at random
			expectEqual(t, "an end with the signal", r.await(stopped, nil, done, limit, nil), endedByItself)
		}
		time.Sleep(time.Second)
		expectEqual(t, "the time left", limit.remaining(), validity-time.Second)
		e.cutOff.Store(true)
		expectEqual(t, "without renewals", r.await(ctx, nil, nil, limit, nil), endedNotRenewed)
		expectEqual(t, "the time left", limit.remaining(), r.stopMargin())
		for range 50 {
			expectEqual(t, "a signal at the deadline", r.await(stopped, nil, nil, limit, nil), endedByHandover)
		}
		expectEqual(t, "before the deadline", limit.lost(), nil)
		time.Sleep(2 * time.Second)
		expectEqual(t, "after the deadline", (&runLimit{term: term, grace: time.Hour}).remaining(), 0)
	})
	inVirtualTime(t, func(e *harness) {
		_, term := e.start(nil)
		short, long, unseen := &runLimit{term: term, grace: 2 * time.Second}, &runLimit{term: term, grace: time.Hour}, &runLimit{term: term, grace: time.Hour}
		released := must(e.client().Lock(e.t.Context(), "y"))
		released.Release(e.t.Context())
		expectEqual(e.t, "after a release", (&runLimit{term: released.Term}).lost(), nil)
		short.remaining()
		long.remaining()
		e.memory.Remove("x")
		<-term.Done()
		for _, want := range []string{"2s 9.8s 1h0m0s", "1s 8.8s 59m59s"} {
			expectEqual(e.t, "after a takeover", fmt.Sprint(short.remaining(), long.remaining(), unseen.remaining()), want)
			time.Sleep(time.Second)
		}
	})
}

// TestEndOfCommandAndSignals gives simba its signal before CMD starts, and does not cancel the run.
func TestEndOfCommandAndSignals(t *testing.T) {
	const doubted, leftovers = `…level=WARN msg="simba: CMD has ended within a second of the signal…`, `…level=WARN msg="simba: CMD has exited before its background processes…processes=1`
	const endsOnUSR1 = `trap "exit 0" USR1; echo $PPID $$; while :; do sleep 0.02; done 2>/dev/null`
	for _, c := range []struct {
		script string
		set    string // words for the state of simba
		want   string // the exit of simba once
		log    string
	}{
		{"exit 0", "stopped doubts", "143", ""},
		{"exit 0", "stopped waits", "0", ""},
		{"exit 0", "doubts", "0", ""},
		{"exit 0", "unhandled doubts", "143", ""},
		{"exit 0", "unhandled drains doubts", "143", doubted},
		{"exit 0", "stopped drains doubts", "143", doubted},
		{"exit 9", "stopped drains doubts", "9", ""},
		{"exit 0", "stopped drains doubts early", "0", ""},
		{"exit 0", "drains", "0", ""},
		{"exec sleep 600", "stopped drains killed", "143", ""},
		{"sleep 0.1 & exit 0", "awaits", "0", ""},
		{"sleep 600 & exit 0", "", "143 the work is unfinished, …", leftovers},
		{"sleep 600 & exit 9", "", "9", ""},
		{"exec sleep 600", "late", `76 the term of "x" with token … could not be renewed in time`, ""},
		{"trap '' TERM; echo; exec sleep 600", "stopped drains cancels", "70 CMD was stopped: boom", ""},
		{"exec sleep 600", "cancelled", "70 CMD was stopped: boom", ""},
		{"exec sleep 600", "lost", `76 the term of "x" …`, ""},
		{"trap '' TERM; echo; exec sleep 600", "loses", `76 the term of "x" …SESSION_EXPIRED…`, ""},
		{endsOnUSR1, "guard stopped settles", "143", ""},
		{endsOnUSR1, "guard settles", "143 the work is unfinished, …", ""},
	} {
		t.Run(c.script+"/"+c.set, func(t *testing.T) {
			e := newHarness(t)
			r, term := e.start([]string{"sh", "-c", c.script},
				simba.WithLease(time.Hour), simba.WithRenewInterval(100*time.Millisecond))
			ctx, cancel := context.WithCancelCause(t.Context())
			defer cancel(nil)
			r.settle, r.doubt, r.Grace, r.Signals.stoppedAt = 0, 0, 10*time.Millisecond, time.Now().Add(time.Hour)
			lines := bufio.NewReader(e.pipeStdout())
			afterLine := func(f func(line string)) {
				go func() { line, _ := lines.ReadString('\n'); f(line) }()
			}
			lose := func() { e.memory.CloseSession(t.Context(), term.Session()); <-term.Done(); cancel(errBoom) }
			signalGuard := func(line string) {
				var guard, cmd int
				if _, err := fmt.Sscan(line, &guard, &cmd); err == nil {
					syscall.Kill(guard, syscall.SIGTERM)
					syscall.Kill(cmd, syscall.SIGUSR1)
				}
			}
			for word := range strings.FieldsSeq(c.set) {
				map[string]func(){
					"stopped": e.stop,
					"awaits":  func() { r.Descendants = child.AwaitSession },
					"unhandled": func() {
						r.Signals.arrived = func() bool { time.AfterFunc(50*time.Millisecond, e.stop); return true }
					},
					"killed":    e.kill,
					"doubts":    func() { r.doubt = time.Millisecond },
					"drains":    func() { r.Drains = true },
					"waits":     func() { r.settle = time.Millisecond },
					"settles":   func() { r.settle, r.spread, r.Grace = time.Hour, time.Millisecond, time.Hour },
					"early":     func() { r.Signals.stoppedAt = time.Now().Add(-r.spread) },
					"late":      func() { r.Grace, r.RenewInterval = day, func() time.Duration { return day } },
					"cancelled": func() { cancel(errBoom) },
					"cancels":   func() { afterLine(func(string) { cancel(errBoom) }) },
					"lost":      lose,
					"loses":     func() { afterLine(func(string) { lose() }) },
					"guard":     func() { afterLine(signalGuard) },
				}[word]()
			}
			o := r.Run(ctx, term)
			var log []string
			for line := range strings.Lines(e.log.String()) {
				if strings.Contains(line, "CMD") {
					log = append(log, strings.TrimSpace(line))
				}
			}
			if got := exitOf(o.Unfinished()); !matches(got, c.want) || !matches(strings.Join(log, "\n"), c.log) {
				t.Errorf("got %s and the log %q, want %s and %q", got, log, c.want, c.log)
			}
		})
	}
}

func TestRepeatedSignalIsOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		received := make(chan os.Signal)
		go func() {
			for range 5 {
				received <- syscall.SIGTERM
				received <- syscall.SIGHUP
				time.Sleep(250 * time.Millisecond)
			}
			received <- syscall.SIGINT
			received <- syscall.SIGINT
		}()
		begun, next := time.Now(), withoutRepeats(received)
		for _, want := range []string{"terminated 0s", "terminated 1s", "interrupt 1.25s", "interrupt 1.25s"} {
			if got := fmt.Sprint(next(), " ", time.Since(begun)); got != want {
				t.Errorf("got %s, want %s", got, want)
			}
		}
	})
}

func TestExitCodesAfterASignal(t *testing.T) {
	for code, want := range map[int]bool{0: true, 143: true, 1: false, 137: false} {
		expectEqual(t, code, Outcome{Exit: child.Exit{Code: code}}.mayFollowSignal(), want)
	}
}
