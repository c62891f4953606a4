package prometheus_test

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/memory"
	"github.com/simba-go/simba/internal/testkit/testprogram"
)

// eventAlerts are those that a single event fires. The other rules judge the present state, or a rate.
const eventAlerts = "SimbaEngineFailed SimbaRunInterrupted SimbaRunsFail SimbaStoreNeedsAttention " +
	"SimbaTaskOverran SimbaTermsLost SimbaTickAbandoned SimbaWorkStalled"

// startWithEvents starts the process "a" on a new store. Before its first scrape, it has one event for
// each of eventAlerts, and from then on it works.
func (f *fleet) startWithEvents() *process {
	const daily = 24 * time.Hour
	f.store = memory.New(memory.WithClock(f.clock))
	other := f.start("other")
	f.must(other.Schedule("killed", simba.Rate(daily), works, simba.Durable()))
	time.Sleep(time.Second)
	other.kill()
	var watched, stalled atomic.Bool
	a := f.startWith(&connection{
		onOpen: func(ctx context.Context) { backend.Warn(ctx, backend.StoreWarning{Cause: "data", Text: "restored"}) },
		onWatch: func() {
			if !watched.Swap(true) {
				panic("index out of range")
			}
		},
	}, "a")
	f.must(a.Schedule("killed", simba.Rate(daily), works, simba.Durable()))
	f.must(a.Schedule("failing", simba.Rate(daily), fails, simba.Retry(1, time.Second)))
	f.must(a.Run("removed", works))
	f.must(a.Run("stalling", func(ctx context.Context, t *simba.Term) error {
		if stalled.Swap(true) {
			return works(ctx, t)
		}
		t.Watchdog(time.Second)
		time.Sleep(25 * time.Second)
		return nil
	}))
	time.Sleep(time.Second)
	f.store.Remove("removed")
	return a
}

func TestEventAlertsAcrossRestarts(t *testing.T) {
	t.Parallel()
	testprogram.Need(t, "promtool")
	const quiet = 62 * time.Minute // the alerts have ended by then
	var ended fleet
	f, _, _ := playFleet(t, func(f *fleet) {
		a := f.startWithEvents()
		f.run(quiet + time.Minute)
		ended = fleet{rules: f.rules, scrapes: f.scrapes, slots: f.slots, series: maps.Clone(f.series)}
		a.kill()
		f.startWithEvents() // at the same address, and with the same counts
		f.run(2 * time.Minute)
	})
	// The schedules stay without a success, which is a state.
	fired := func(f *fleet, from time.Duration) string {
		return strings.Join(slices.DeleteFunc(f.fired(t, from), func(a string) bool { return a == "SimbaScheduleOverdue" }), " ")
	}
	if got := fired(f, quiet); got != eventAlerts {
		t.Errorf("after a restart, the same events fire %s, want %s", got, eventAlerts)
	}
	if got := fired(&ended, quiet-time.Minute); got != "" {
		t.Errorf("an hour after the events, %s still fire", got)
	}
	for _, samples := range ended.series {
		maps.DeleteFunc(samples, func(scrape int, _ string) bool { return scrape < int(quiet/scrapeInterval)-2 })
	}
	if got := fired(&ended, 0); got != "" {
		t.Errorf("a Prometheus that starts without data fires %s for old events", got)
	}
}

func TestOneCriticalAlertForAnOutage(t *testing.T) {
	t.Parallel()
	testprogram.Need(t, "promtool")
	for name, c := range map[string]struct {
		cutOff int // of three processes
		want   []string
	}{
		"the store is down":     {3, []string{"SimbaSessionNotLive"}},
		"two processes lose it": {2, []string{"SimbaNoLeader", "SimbaSessionNotLive", "SimbaSessionNotLive"}},
	} {
		f, _, _ := playFleet(t, func(f *fleet) {
			f.serve("a")
			f.serve("b")
			refused := f.start("c") // it has a session, and still cannot lead
			refused.fail(errDenied, "acquire")
			f.must(refused.Run("refused", works))
			f.run(scrapeInterval)
			for _, p := range f.processes[:c.cutOff] {
				p.fail(errors.New("connection refused"), allCalls...)
			}
			f.run(4 * time.Minute)
		})
		got := slices.DeleteFunc(f.firedEach(t, 0), func(a string) bool { return a == "SimbaTermsLost" })
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: the alerts are %v, want %v", name, got, c.want)
		}
	}
}

// The sessions return too often for SimbaSessionNotLive, but no process gets to lead.
func TestFlappingOutageFiresACriticalAlert(t *testing.T) {
	t.Parallel()
	testprogram.Need(t, "promtool")
	f, _, _ := playFleet(t, func(f *fleet) {
		p := f.start("a")
		p.fail(errDenied, "acquire")
		f.must(p.Run("refused", works))
		f.run(10 * time.Minute)
	})
	for name, samples := range f.series {
		if strings.HasPrefix(name, "simba_session_live") {
			for scrape := range samples {
				if scrape%4 < 2 { // the rules are evaluated at every second scrape
					samples[scrape] = "0"
				}
			}
		}
	}
	if got := f.fired(t, 0); !slices.Contains(got, "SimbaNoLeader") || slices.Contains(got, "SimbaSessionNotLive") {
		t.Errorf("the alerts are %v, want SimbaNoLeader without SimbaSessionNotLive", got)
	}
}

// At every second evaluation, no process has a session. That is too short for the common alert.
func TestSessionAlertFiresWhileADifferentProcessFlaps(t *testing.T) {
	t.Parallel()
	testprogram.Need(t, "promtool")
	f, _, _ := playFleet(t, func(f *fleet) { f.run(10 * time.Minute) })
	down, flapping := map[int]string{}, map[int]string{}
	for scrape := range f.scrapes {
		down[scrape], flapping[scrape] = "0", strconv.Itoa(scrape/2%2)
	}
	f.series[`simba_session_live{instance="a"}`] = down
	f.series[`simba_session_live{instance="b"}`] = flapping
	if got := f.firedEach(t, 0); !slices.Equal(got, []string{"SimbaSessionNotLive"}) {
		t.Errorf("the alerts are %v, want one SimbaSessionNotLive", got)
	}
}

func TestOutageThatProcessesNoticeInTurnFiresOneAlert(t *testing.T) {
	t.Parallel()
	testprogram.Need(t, "promtool")
	f, _, _ := playFleet(t, func(f *fleet) {
		f.start("a")
		f.start("b")
		f.run(3 * time.Minute)
		for _, p := range f.processes {
			p.fail(errors.New("connection refused"), allCalls...)
			f.run(time.Minute) // one evaluation
		}
		f.run(3 * time.Minute)
	})
	got := slices.DeleteFunc(f.firedEach(t, 0), func(a string) bool { return a != "SimbaSessionNotLive" })
	if len(got) != 1 {
		t.Errorf("SimbaSessionNotLive fires %d times, want once", len(got))
	}
}
