package api_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/observe"
)

// The metrics of locks are made of these events, so they are also the same for both forms.
func TestPermitEventsAreThoseOfItsSlot(t *testing.T) {
	type end func(env *testEnv, p *process, permit *simba.Permit)
	for name, tt := range map[string]struct {
		end    end
		events string
		reason simba.Reason
	}{
		"Release": {
			func(env *testEnv, _ *process, permit *simba.Permit) { permit.Release(env.t.Context()) },
			"Elected Revoked", simba.ReasonStopped,
		},
		"Close": {
			func(env *testEnv, p *process, _ *simba.Permit) { p.Close(env.t.Context()) },
			"Elected Revoked", simba.ReasonStopped,
		},
		"Watchdog": {
			func(_ *testEnv, _ *process, permit *simba.Permit) { permit.Watchdog(time.Second) },
			"Elected WorkStalled Revoked", simba.ReasonStopped,
		},
		"a removed lease": {
			func(env *testEnv, _ *process, permit *simba.Permit) { env.store.Remove(permit.Name()) },
			"Elected Revoked", simba.ReasonTakenOver,
		},
		"an outage": {
			func(_ *testEnv, p *process, _ *simba.Permit) { p.store.inject(fail) },
			"Elected Revoked", simba.ReasonDeadlinePassed,
		},
		"callers that get no permit": {
			func(env *testEnv, p *process, permit *simba.Permit) {
				for _, s := range []*simba.Semaphore{p.Semaphore("n", 1), p.Semaphore("n", 1).Unordered()} {
					s.TryAcquire(env.t.Context())
					acquireWithin(env.t.Context(), s, lease)
				}
				permit.Release(env.t.Context())
			},
			"Elected Revoked", simba.ReasonStopped,
		},
	} {
		t.Run(name, func(t *testing.T) {
			forEachForm(t, func(t *testing.T, env *testEnv, form semaphoreForm) {
				p := env.start()
				permit := must(form(p.Semaphore("n", 1)).Acquire(t.Context()))
				tt.end(env, p, permit)
				time.Sleep(2 * lease)
				var events []string
				for _, r := range p.events.all() {
					if r.Kind == observe.KindClient {
						continue
					}
					events = append(events, strings.TrimPrefix(fmt.Sprintf("%T", r.Event), "observe."))
					if r.Kind != observe.KindLock || r.Name != "n:slot.0" || r.Token != permit.Token() {
						t.Errorf("got %+v, want an event about the permit's term", r)
					}
				}
				if got := strings.Join(events, " "); got != tt.events {
					t.Fatalf("the events are %q, want %q", got, tt.events)
				}
				if e := eventsOf[observe.Revoked](p.events)[0]; e.Reason != tt.reason || permit.Reason() != tt.reason {
					t.Errorf("the event has the reason %v, and the term %v; want %v", e.Reason, permit.Reason(), tt.reason)
				}
			})
		})
	}
}
