package eventlog

import (
	"errors"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/term"
)

func TestWarningsAroundAnOutage(t *testing.T) {
	bad := errors.New("bad")
	var (
		acquire   = observe.CallFailed{Operation: observe.Acquire, Err: bad}
		sweep     = observe.CallFailed{Operation: observe.Sweep, Err: bad}
		record    = observe.NoteFailed{Name: "n", Err: bad}
		suspended = observe.SessionSuspended{Err: bad}
		unrenewed = observe.Renewed{Result: observe.Unknown}
		renewed   = observe.Renewed{Result: observe.Succeeded}
		resumed   = observe.SessionResumed{}
		unopened  = observe.OpenFailed{Err: bad}
	)
	lost := func(name string) observe.Event { return observe.Revoked{Name: name, Reason: term.DeadlinePassed} }
	key := func(digit string) observe.Event { return lost("hooks:simba.key." + strings.Repeat(digit, 24)) }
	for name, c := range map[string]struct {
		steps []any    // events, and durations that pass
		want  []string // a part of each warning
	}{
		"calls before, in and after it": {
			[]any{acquire, sweep, record, time.Second, suspended, record, time.Second, renewed, resumed, sweep, renewed, observe.RunEnded{Name: "n"}},
			[]string{"cannot acquire", "a renewal failed", "after=2s"},
		},
		"a failure that outlasts it": {
			[]any{suspended, resumed, outageMargin, sweep, renewed},
			[]string{"a renewal failed", "succeed again", "cannot remove"},
		},
		"no outage":          {[]any{sweep, record, record, renewed, record, renewed}, []string{"cannot remove", "job record"}},
		"a distant renewal":  {[]any{record, outageMargin, record}, []string{"job record"}},
		"the client closes":  {[]any{record, observe.Closed{}}, []string{"job record"}},
		"a long lease lasts": {[]any{unrenewed, suspended, unrenewed, time.Minute, unrenewed}, []string{"a renewal failed", "suppressed=1"}},
		"no session": {
			[]any{unopened, unopened, time.Minute, unopened, observe.SessionOpened{}, observe.HolderExpired{}, unopened},
			[]string{"cannot open", "suppressed=1", "after=1m0s", "cannot open"},
		},
		"a leader dies after a stall": {
			[]any{suspended, resumed, time.Second, observe.HolderExpired{}},
			[]string{"a renewal failed", "succeed again", "took over"},
		},
		"a leader dies after a new session": {
			[]any{
				unopened, observe.SessionOpened{Remaining: 15 * time.Second}, 24 * time.Second, observe.HolderExpired{Name: "early"},
				time.Second, observe.HolderExpired{Name: "late"},
			},
			[]string{"cannot open", "session opened", "name=late"},
		},
		"a freeze": {
			[]any{observe.SessionEnded{Reason: term.DeadlinePassed, Frozen: 13500 * time.Millisecond}},
			[]string{"did not run for at least 13s"},
		},
		"lost permits": {[]any{lost("reports:slot.0"), lost("reports:slot.1"), burstTime}, []string{"permit_of=reports count=2"}},
		"lost locks": {
			[]any{lost("tenants:simba.seat.0"), lost("order"), key("a"), key("b"), key("b"), burstTime},
			[]string{"unlocked|name=order", "Once has lost its lease|name=hooks token=0 reason=DEADLINE_PASSED count=2"},
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			log := &lineHandler{}
			hub := New(slog.New(log), nil)
			defer hub.Close()
			for _, step := range c.steps {
				if d, ok := step.(time.Duration); ok {
					time.Sleep(d)
				} else {
					hub.Emit(&observe.Record{Kind: observe.KindLock}, step)
				}
				synctest.Wait()
			}
			got := slices.DeleteFunc(log.lines, func(line string) bool { return strings.HasPrefix(line, "DEBUG") })
			if !slices.EqualFunc(got, c.want, strings.Contains) {
				t.Errorf("%s: the warnings are %q, want %q", name, got, c.want)
			}
		})
	}
}
