//go:build unix

package command

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/internal/job"
)

// runners are the commands that run CMD, with the warning of each if its store cannot be closed.
var runners = map[string]string{
	"lock x": "the lock was not released", "run x": "the lease was not released", "schedule x --every 1s": "the lease was not released",
	"once x --key k": "the session was not closed", "share x --partitions 1": "the partitions were not released",
}

func TestConnectingIsLimited(t *testing.T) {
	inVirtualTime(t, func(e *localEnv) {
		for _, call := range []string{"Connect", "Open"} {
			e.hang(call)
			for line := range runners {
				e.expectAfter(connectTimeout, line+" --log-level error -- true", 69, "! simba: …timed out after 10s…")
				e.start(line + " -- true").stopAfter(time.Second).expect(143)
			}
		}
	})
}

func TestLeaseAndLimitsOfTheStore(t *testing.T) {
	inVirtualTime(t, func(e *localEnv) {
		e.hold("other", "x", time.Hour)
		const try, held = "lock x --timeout 0s ", `! simba: …held by "other"…`
		e.expect(try+"--store test:?max_lease=15s -- true", 75, held)
		e.expect("jobs resume x --store test:?max_lease=5s", 0, `"x" was not paused.`)
		e.expect(try+"--grace 9.8s -- true", 75, held)
		e.expect(try+"--grace 9.81s -- true", 75, `! WARN "simba: with --lease 15s, CMD may be killed after 9.8s of --grace 9.81s; use --lease 16s or more"`, held)
		e.expect(try+"--grace 9s --drift 0.1 --margin 1s --renew-interval 4s -- true", 75, `! WARN "…after 8.5s of --grace 9s; use --lease 16s or more"`, held)
		e.expect(try+"--lease 5s -- true", 75, held) // the user has not asked for the default grace
		e.expect(try+"--grace 1h --drift 1 -- true", 64, "! simba: invalid parameters: …")
		e.maxLease = 6 * time.Second
		e.expect(try+"--log-level error -- true", 75, held)
		const less = `! WARN "simba: the store grants only 6s of --lease 15s, so CMD may be killed after 3.92s of --grace 5s; raise --lease and the store's limit until it grants 8s"`
		for _, timeout := range []string{"0s", "1m"} {
			for grace, want := range map[string]int{"5s": 1, "3.92s": 0} {
				_, out := e.start("lock x --timeout " + timeout + " --grace " + grace + " -- true").wait()
				if strings.Count(out, "grants only") != want || strings.Count(out, less) != want {
					e.t.Errorf("--timeout %s --grace %s: got\n%s", timeout, grace, out)
				}
			}
		}
		e.maxLease, e.maxRenewal = week, 6*time.Second
		if _, out := e.start("lock x --timeout 1m --grace 5s -- true").wait(); strings.Count(out, less) != 1 {
			e.t.Errorf("with short renewals: got\n%s", out)
		}
		e.maxRenewal = week
		var granted time.Duration
		e.onCall(func(context.Context, string) error {
			granted = max(granted, e.holder("y").Remaining)
			return nil
		})
		if e.start("checkpoint save --name y 1 --store test:?max_lease=5s").wait(); granted != 5*time.Second {
			e.t.Errorf("an operator had a lease of %v, want the limit of the store", granted)
		}
	})
}

func TestSignalEndsTheWait(t *testing.T) {
	inVirtualTime(t, func(e *localEnv) {
		e.hold("other", "x", time.Hour)
		e.hold("other", "x:0", time.Hour)
		go e.client("other").Once(e.t.Context(), "x", "k", untilStopped)
		time.Sleep(time.Second)
		for line, warning := range runners {
			code := map[bool]int{false: 143, true: 0}[strings.HasPrefix(line, "share")]
			e.fail("", nil)
			e.start(line + " -- true").stopAfter(5 * time.Second).expect(code)
			e.fail("Close", errBoom)
			e.start(line+" -- true").stopAfter(5*time.Second).expect(code, `! WARN "simba: `+warning+`…" name=x …err=boom`)
		}
	})
}

// After a second signal, simba waits for the store for three more seconds.
func TestSecondSignalLimitsTheExit(t *testing.T) {
	inVirtualTime(t, func(e *localEnv) {
		e.hold("other", "x", time.Hour)
		e.hang("CloseSession")
		r := e.start("lock x --lease 1m -- true").stopAfter(time.Second)
		time.Sleep(5 * time.Second)
		r.kill()
		begun := time.Now()
		if r.expect(143, `! WARN "simba: the lock was not released…stopped by a signal (interrupt)…`); time.Since(begun) != 3*time.Second {
			e.t.Errorf("it has waited for %v", time.Since(begun))
		}
	})
}

func TestLockTimeouts(t *testing.T) {
	inVirtualTime(t, func(e *localEnv) {
		c := e.client("other")
		must(c.Lock(e.t.Context(), "plain"))
		must(c.RWLock("rw").Lock(e.t.Context()))
		must(c.Semaphore("pool", 1).Acquire(e.t.Context()))
		for _, lock := range []string{"plain", "rw --shared", "rw --exclusive", "pool --limit 1"} {
			e.expectAfter(0, "lock "+lock+" --timeout 0s -- true", 75, `! simba: …held by "other"…`)
			e.expectAfter(time.Minute, "lock "+lock+" --timeout 1m -- true", 75, `! simba: …timed out after 1m0s…`)
			e.start("lock " + lock + " -- true").stopAfter(time.Minute).expect(143)
		}
		e.expect("lock x --shared --exclusive -- true", 64, "! simba: use only one of --limit, --shared and --exclusive")
		e.expect("lock x --limit 1 --exclusive -- true", 64, "! simba: use only one of --limit, --shared and --exclusive")
	})
}

func TestOnceExplainsWhyItSkips(t *testing.T) {
	inVirtualTime(t, func(e *localEnv) {
		const skips, today = `"simba: the key is complete, so CMD does not run`, "2000-01-01T00:00:00_24h0m0s"
		c, ctx := e.client("first"), e.t.Context()
		once := func(flags string, wantCode int, want ...string) {
			e.t.Helper()
			code, out := e.start("once " + flags + " --log-level info -- true").wait()
			var got []string
			for line := range strings.Lines(out) {
				if strings.Contains(line, " key=") || strings.HasPrefix(line, "! simba") {
					got = append(got, strings.TrimSpace(line[2:]))
				}
			}
			if code != wantCode || !matches(strings.Join(got, "\n"), strings.Join(want, "\n")) {
				e.t.Errorf("%s: got %d and\n%s\nwant %d and %q", flags, code, out, wantCode, want)
			}
		}
		for name, keep := range map[string]time.Duration{"plain": 0, "kept": week} {
			must(c.OnceWith(ctx, name, today, simba.OnceOptions{Keep: keep}, func(context.Context, *simba.Term) error { return nil }))
		}
		save := func(name, key string) {
			run := job.PeriodRun{Key: key, At: time.Now().UTC(), By: "starter"}
			if err := savePeriodRun(ctx, &connection{Client: c}, name, run); err != nil {
				e.t.Fatal(err)
			}
		}
		const about, completed, started = " key=" + today, " completed=2000-01-01T00:00:00Z", " started=2000-01-01T00:00:00Z"
		once("plain --per 1d --tz UTC", 0, "INFO "+skips+`" name=plain`+about+completed+" by=first")
		save("plain", "yesterday")
		once("plain --per 1d --tz UTC --skipped-code 255", 255, "INFO "+skips+`" name=plain`+about+completed+" by=first")
		save("plain", today)
		save("kept", today)
		time.Sleep(time.Hour)
		once("plain --key "+today, 0, "INFO "+skips+`" name=plain`+about+completed+" by=first")
		once("kept --keep 1w --key "+today, 0, "WARN "+skips+`" name=kept`+about+completed+" by=first")
		once("kept --per 1d --tz UTC", 0, "INFO "+skips+`" name=kept`+about+completed+started+" by=first")
		time.Sleep(time.Second)
		once("plain --per 1d --tz UTC", 0, "WARN "+skips+`; an earlier run has taken this period (…)" name=plain`+about+completed+started+" by=first")
		e.fail("PutNote", errBoom)
		once("plain --per 1d --tz UTC", 0, `INFO "simba: cannot load the time of the last run" …`, "INFO "+skips+`" name=plain`+about+completed+" by=first")
		e.fail("", nil)
		go c.Once(ctx, "busy", "k", untilStopped)
		time.Sleep(time.Second)
		once("busy --key k --timeout 1s", 75, "simba: …timed out after 1s…")
		time.Sleep(time.Minute)
		once("busy --key k --timeout 3s", 75, `INFO "simba: waiting for another caller, or for the store" name=busy key=k`, "simba: …timed out after 3s…")
	})
}

func TestOperatorsReachReservedNames(t *testing.T) {
	inVirtualTime(t, func(e *localEnv) {
		e.hold("old", "a:simba.runs", time.Hour)
		if code, output := e.start("free a:simba.runs --now --yes").wait(); code != 0 || e.holder("a:simba.runs").Held {
			e.t.Errorf("simba free has exited with %d: %s", code, output)
		}
		if code, output := e.start("status a:simba.runs").wait(); code == 64 {
			e.t.Errorf("simba status has refused the name: %s", output)
		}
	})
}

func TestShareReportsWhyItWaits(t *testing.T) {
	inVirtualTime(t, func(e *localEnv) {
		e.joinGroup("other", 2)
		e.expect("share g --partitions 3 -- true", 64, `! simba: group "g" has 2 partitions, …; to change it, start all processes with the new number and --await-resize`)
		e.start("share g --partitions 3 --await-resize -- true").stopAfter(time.Minute+time.Second/2).expect(0,
			`! WARN "simba: waiting to join the group" name=g cause="group \"g\" has 2 partitions, …`)
		e.onCall(func(_ context.Context, call string) error { // a slow store is no reason to report
			if call == "Acquire" {
				time.Sleep(1500 * time.Millisecond)
			}
			return nil
		})
		e.start("share slow --partitions 1 -- true").stopAfter(1200 * time.Millisecond).expect(0)
		e.fail("", nil)
		e.hold("other", "h:0", time.Hour)
		r := e.start("share h --partitions 1 -- true").stopAfter(5 * time.Second)
		r.kill()
		r.expect(130)
	})
}

// A CMD that has vanished since the start of simba ends it, except in a schedule.
func TestCommandVanishes(t *testing.T) {
	for line := range runners {
		inVirtualTime(t, func(e *localEnv) {
			if r := e.start(line + " -- " + e.vanishingCommand(0)); strings.HasPrefix(line, "schedule") {
				r.stopAfter(time.Second/2).expect(143, `! WARN "simba: a run of a schedule failed" …not found…`)
			} else {
				r.expect(127, "! simba: command … not found: there is no such file")
			}
		})
	}
}

// vanishingCommand returns a CMD that is removed when simba calls the store. Each write of a note
// then takes delay.
func (e *localEnv) vanishingCommand(delay time.Duration) string {
	path := filepath.Join(e.t.TempDir(), "cmd")
	if err := os.WriteFile(path, nil, 0o700); err != nil {
		e.t.Fatal(err)
	}
	e.onCall(func(ctx context.Context, call string) error {
		if os.Remove(path); call == "PutNote" {
			time.Sleep(delay)
		}
		return nil
	})
	return path
}

func TestOnceSavesTheStartOfAPeriod(t *testing.T) {
	for flags, want := range map[string]job.PeriodRun{
		"--key k": {},
		"--per 1d --tz UTC": {
			Key: "2000-01-01T00:00:00_24h0m0s", At: time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC), By: "me", Zone: "UTC",
		},
	} {
		inVirtualTime(t, func(e *localEnv) {
			if code, out := e.start("once x --id me --log-level info " + flags + " -- " + e.vanishingCommand(time.Second)).wait(); code != 127 || strings.Contains(out, "cannot save") {
				e.t.Errorf("%s: got %d and %s", flags, code, out)
			}
			expectEqual(e.t, flags, must(loadPeriodRun(e.t.Context(), &connection{Client: e.client("other")}, "x")), want)
		})
	}
}

func TestScheduleIsRecordedAsDurableOrNot(t *testing.T) {
	for flag, want := range map[string]bool{"1h": true, "1h --durable=false": false, "30s": false, "30s --durable": true} {
		inVirtualTime(t, func(e *localEnv) {
			e.start("schedule x --rate " + flag + " -- " + e.vanishingCommand(0)).stopAfter(time.Second).wait()
			_, out := e.start("jobs --json").wait()
			fields := strings.Join(strings.Fields(out), "")
			expectEqual(e.t, out, strings.Contains(fields, `"kind":"schedule"`), true)
			expectEqual(e.t, out, strings.Contains(fields, `"durable":true`), want)
		})
	}
}

func TestOnlyOtherHoldersArePrinted(t *testing.T) {
	inVirtualTime(t, func(e *localEnv) {
		c := &connection{Client: e.client("waiter")}
		must(c.Lock(e.t.Context(), "own"))
		for _, name := range []string{"vacant", "own"} {
			ctx, cancel := context.WithTimeout(e.t.Context(), time.Second)
			printHolders(ctx, os.Stdout, c, name)
			cancel()
		}
		expectEqual(e.t, "the output", e.output(), "")
	})
}

func TestWaitingLockLogsTheHolder(t *testing.T) {
	for _, flag := range []string{"", "--limit 1", "--shared", "--exclusive"} {
		inVirtualTime(t, func(e *localEnv) {
			switch other := e.client("pipeline-41"); flag {
			case "":
				must(other.Lock(e.t.Context(), "x"))
			case "--limit 1":
				must(other.Semaphore("x", 1).Acquire(e.t.Context()))
			case "--shared":
				must(other.RWLock("x").Lock(e.t.Context()))
			case "--exclusive":
				must(other.RWLock("x").RLock(e.t.Context()))
			}
			_, out := e.start("lock x --log-level info " + flag + " -- true").stopAfter(time.Minute).wait()
			expectEqual(e.t, flag+": "+out, strings.Count(out, `INFO "simba: waiting for the lock" name=x holder=pipeline-41`), 1)
			e.start("lock x " + flag + " -- true").stopAfter(time.Minute).expect(143)
		})
	}
}
