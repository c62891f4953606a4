package command

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/simba-go/simba/internal/testkit/testprocess"
	"github.com/simba-go/simba/internal/testkit/testtier"
)

// endsOnRequest prints the ids of its guard and itself. It exits with 0 after SIGTERM, and runs its
// argument after SIGUSR1. A second run only prints "again".
const endsOnRequest = `mkdir begun 2>/dev/null || { echo again; exit; }
trap 'exit 0' TERM; trap "$1" USR1; echo "$PPID $$"; while :; do sleep 0.02; done 2>/dev/null`

// continues stands for the exit code of a simba that does not exit.
const continues = -1

// A verdict is what one command makes of the end of a run.
type verdict struct {
	done bool   // the run is not repeated; for once and schedule, not even by a different process
	code int    // of simba
	log  string // a part of a warning, or empty if there is none
}

// TestOutcomes checks how each way to end a run is recorded, logged, counted and reported.
func TestOutcomes(t *testing.T) {
	testtier.Race(t)
	t.Parallel()
	const (
		open, failed         = "the key stays open", "a run of a schedule failed"
		leftovers, signalled = "before its background processes", "have received a signal"
	)
	type verdicts = map[string]verdict
	success := verdicts{"once": {true, 0, ""}, "schedule": {true, continues, ""}, "run": {true, 0, ""}, "share": {true, continues, ""}}
	deployment := verdicts{"once": {false, 143, open}, "schedule": {false, 143, ""}, "run": {false, 0, ""}, "share": {false, 0, ""}}
	doubted := verdicts{"once": deployment["once"], "schedule": {false, 143, "within a second of the signal"}}
	for name, tt := range map[string]struct {
		flags, action string
		steps         string // who gets SIGTERM, or "act" for the action, or "free" to take the lease away
		want          verdicts
	}{
		"exit 0":               {"", "exit 0", "act", success},
		"cleanup with kill 0":  {"", "trap '' TERM; kill 0; exit 0", "act", success},
		"short background job": {"--grace 9s", "true & exit 0", "act", success},
		"exit 9": {"", "exit 9", "act", verdicts{
			"once": {false, 9, ""}, "schedule": {false, continues, failed}, "run": {false, continues, "exit code 9"}, "share": {false, continues, "exit code 9"},
		}},
		"background work": {"--grace 0s", "sleep 0.3 & timeout 9 sleep 0.3 & exit 0", "act", verdicts{
			"once": success["once"], "schedule": success["schedule"],
		}},
		"leftovers": {"--grace 100ms", "sleep 600 & exit 0", "act", verdicts{
			"run": {true, 0, leftovers}, "share": {true, continues, leftovers},
		}},
		"awaited descendants": {"--grace 0s --wait-descendants", "sleep 0.3 & setsid sleep 0.3 & exit 0", "act", success},
		"strict, leftovers": {"--grace 100ms --strict-descendants", "sleep 600 & exit 0", "act", verdicts{
			"once": {false, 143, leftovers}, "schedule": {false, continues, leftovers}, "run": {true, 0, leftovers}, "share": {true, continues, leftovers},
		}},
		"strict, leftovers in a different group": {"--grace 100ms --strict-descendants", `timeout 600 sh -c ': >up; exec sleep 600' & until [ -e up ]; do sleep 0.02; done; exit 0`, "act", verdicts{
			"once": {false, 143, leftovers}, "schedule": {false, continues, leftovers},
		}},
		"daemon": {"", `setsid sh -c ': >up; while kill -0 $SIMBA_PID; do sleep 0.1; done' >/dev/null 2>&1 & until [ -e up ]; do sleep 0.02; done; exit 0`, "act", verdicts{
			"once": {true, 0, "run on without the lease"},
		}},
		"signal to simba":            {"", "", "simba", deployment},
		"signal to all, simba first": {"", "", "simba guard CMD", deployment},
		"signal to all, simba last":  {"", "", "guard CMD simba", deployment},
		"signal to all, CMD first":   {"", "", "CMD guard simba", deployment},
		"signal to all but simba": {"", "", "guard CMD", verdicts{
			"once": {false, 143, signalled}, "schedule": {false, continues, signalled}, "run": {false, continues, signalled}, "share": {false, continues, signalled},
		}},
		"timeout": {"--run-timeout 2s", "", "", verdicts{"schedule": {false, continues, "took longer than 2s"}}},
		"lost term": {"--renew-interval 500ms", "", "free", verdicts{
			"once": {false, 76, "has ended"}, "schedule": {false, continues, failed}, "run": {false, continues, "contending again"}, "share": {false, continues, "contending again"},
		}},
		"drain":                {"--drain 1h", "sleep 1; exit 0", "simba draining act", verdicts{"once": {true, 0, ""}, "schedule": {true, 143, ""}}},
		"drain by default":     {"", "sleep 1; exit 0", "simba draining act", verdicts{"schedule": {true, 143, ""}}},
		"drain of reliable":    {"--reliable", "sleep 1; exit 0", "simba draining act", verdicts{"schedule": {true, 143, ""}}},
		"drain, too short":     {"--drain 50ms", "", "simba", verdicts{"once": deployment["once"], "schedule": deployment["schedule"]}},
		"drain, signal to all": {"--drain 1h", "", "simba guard CMD", doubted},
		"drain, simba and CMD": {"--drain 1h", "", "simba CMD", doubted},
		"drain, CMD and simba": {"--drain 1h", "", "CMD simba", doubted},
		"drain, second signal": {"--drain 1h", "", "simba draining interrupt", verdicts{"once": deployment["once"], "schedule": deployment["schedule"]}},
	} {
		for command, want := range tt.want {
			t.Run(name+"/"+command, func(t *testing.T) {
				t.Parallel()
				checkOutcome(t, command, tt.flags, tt.action, strings.Fields(tt.steps), want)
			})
		}
	}
}

func checkOutcome(t *testing.T, command, flags, action string, steps []string, want verdict) {
	w := newTestEnv(t)
	flags += map[string]string{
		"once": " --key k --skipped-code 3", "schedule": " --rate 24h --attempts 2 --backoff 1ms --http :0", "share": " --partitions 1",
	}[command]
	line := command + " x --log-level debug " + flags
	if command == "schedule" && !strings.Contains(flags, "--drain") && !slices.Contains(steps, "draining") {
		line += " --drain 0s"
	}
	args := append(strings.Fields(line), "--", "sh", "-c", endsOnRequest, "sh", action)
	start := w.start
	// The test may stall between two signals. That is harmless only if the first one makes simba stop CMD.
	if i := slices.Index(steps, "simba"); slices.Contains(steps, "CMD") && (i > 0 || i == 0 && strings.Contains(flags, "--drain")) {
		start = func(args ...string) *process { return w.startPatient(0, args...) }
	}
	p := start(args...)
	var guard, cmd int
	if _, err := fmt.Sscan(p.line(), &guard, &cmd); err != nil {
		t.Fatal(err)
	}
	for _, step := range steps {
		switch step {
		case "act":
			syscall.Kill(cmd, syscall.SIGUSR1)
		case "free":
			w.endSessions()
		case "draining":
			limit := "limit=1h"
			if strings.Contains(flags, "--reliable") {
				limit = "limit=20s"
			} else if !strings.Contains(flags, "--drain") {
				limit = "limit=7s"
			}
			w.waitFor("the drain", func() bool { return strings.Contains(p.stderr.String(), limit) })
		case "interrupt":
			p.signal(syscall.SIGINT)
		default: // the process may have ended
			syscall.Kill(map[string]int{"simba": p.cmd.Process.Pid, "guard": guard, "CMD": cmd}[step], syscall.SIGTERM)
		}
	}
	if want.code == continues {
		if !want.done {
			p.expectLine("again")
		}
		w.waitFor("a success", func() bool {
			success := map[string]string{"schedule": "schedule returned", "run": "", "share": `running CMD again" name=x:0`}[command]
			if command == "schedule" && !want.done {
				success = "runs of a schedule succeed again"
			}
			return strings.Contains(p.stderr.String(), success)
		})
		if command == "schedule" {
			p.expectRuns(w, want.done)
		}
	} else {
		p.expectExit(want.code)
	}
	var warnings string
	for line := range strings.Lines(p.stderr.String()) {
		if !strings.Contains(line, "level=DEBUG") && !strings.Contains(line, "level=INFO") {
			warnings += line
		}
	}
	if !strings.Contains(warnings, want.log) || want.log == "" && warnings != "" {
		t.Errorf("got the warnings %q, want %q", warnings, want.log)
	}
	switch {
	case want.code == continues:
	case command == "once" && want.done:
		w.expect(t, 3, "", args...)
	case command == "once":
		w.expect(t, 0, "again", args...)
	case command == "schedule" && want.done:
		if !strings.Contains(p.stderr.String(), "schedule returned") {
			t.Error("the run was no success")
		}
	case command == "schedule":
		w.start(args...).expectLine("again")
	}
}

// TestDeploymentUsesNoAttempt ends CMD after simba has its signal, but before the handover begins.
func TestDeploymentUsesNoAttempt(t *testing.T) {
	t.Parallel()
	for _, drain := range []string{"0s", "1h"} {
		t.Run("drain "+drain, func(t *testing.T) {
			t.Parallel()
			w := newTestEnv(t)
			args := append(strings.Fields("schedule x --rate 24h --attempts 2 --backoff 1h --drain "+drain), "--", "sh", "-c", endsOnRequest)
			p := w.startPatient(500*time.Millisecond, args...)
			var guard, cmd int
			if _, err := fmt.Sscan(p.line(), &guard, &cmd); err != nil {
				t.Fatal(err)
			}
			for _, pid := range []int{p.Pid(), guard, cmd} {
				syscall.Kill(pid, syscall.SIGTERM)
			}
			p.expectExit(143)
			if log := p.stderr.String(); !strings.Contains(log, "a handover stopped a run") || strings.Contains(log, "failed") {
				t.Fatalf("got the log %q, want a handover and no failure", log)
			}
			w.start(args...).expectLine("again") // without the back-off
		})
	}
}

// startPatient starts [patientMain].
func (w testEnv) startPatient(delay time.Duration, args ...string) *process {
	w.t.Helper()
	variable := patientVar + "=" + delay.String()
	w.env = append(slices.Clip(w.env), variable)
	cmd := testprocess.Self(variable)
	cmd.Args = append(cmd.Args, args...)
	return w.startCommand(cmd)
}

// endSessions closes the sessions of all holders at the store.
func (w *testEnv) endSessions() {
	w.t.Helper()
	var all []holderJSON
	if err := json.Unmarshal([]byte(w.mustRun("status", "--json")), &all); err != nil || len(all) == 0 {
		w.t.Fatalf("got %v, %v", all, err)
	}
	if err := w.store().CloseSession(w.t.Context(), all[0].Session); err != nil {
		w.t.Fatal(err)
	}
}

// expectRuns checks the counters of a schedule whose last run was its only success.
func (p *process) expectRuns(w *testEnv, first bool) {
	p.t.Helper()
	page := p.pageURL(w)
	page.RawQuery = "format=json"
	want := struct{ Runs, Failed int }{2, 1}
	if first {
		want.Runs, want.Failed = 1, 0
	}
	w.waitFor(fmt.Sprintf("the counters %+v", want), func() bool {
		var got struct {
			Client struct{ Schedules []struct{ Runs, Failed int } }
		}
		_, body := fetch(p.t, page)
		return json.Unmarshal([]byte(body), &got) == nil && len(got.Client.Schedules) == 1 && got.Client.Schedules[0] == want
	})
}
