package api_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/internal/client/access"
)

// The metrics of waits come from these reports.
func TestObserverLearnsHowEachWaitHasEnded(t *testing.T) {
	type call func(ctx context.Context, p *process, name string) error
	lock := func(ctx context.Context, p *process, name string) error { return errorOnly(p.Lock(ctx, name)) }
	try := func(ctx context.Context, p *process, name string) error { return errorOnly(p.TryLock(ctx, name)) }
	permit := func(ctx context.Context, p *process, name string) error {
		return errorOnly(p.Semaphore(name, 1).Acquire(ctx))
	}
	for title, c := range map[string]struct {
		call  call
		name  string
		fault fault
		want  string
	}{
		"a free lock":             {lock, "free", nil, "lock//0s"},
		"a lock that stays held":  {lock, "held", nil, "lock/held/1s"},
		"a lock in an outage":     {lock, "free", fail, "lock/error/1s"},
		"a successful try":        {try, "free", nil, "lock//0s"},
		"a refused try":           {try, "held", nil, "lock/held/0s"},
		"a free permit":           {permit, "free", nil, "permit//0s"},
		"a full semaphore":        {permit, "full", nil, "permit/held/1s"},
		"an invalid name":         {lock, "a b", nil, ""},
		"a permit's invalid name": {permit, "a b", nil, ""},
	} {
		t.Run(title, func(t *testing.T) {
			virtualTime(t, func(t *testing.T, env *testEnv) {
				other, p := env.start(), env.start()
				must(other.Lock(t.Context(), "held"))
				must(other.Semaphore("full", 1).Acquire(t.Context()))
				p.store.inject(c.fault, opAcquire)
				var waits textLog
				access.Of(p.Client).ObserveWaits(func(w access.Wait) {
					waits.add(fmt.Sprintf("%s/%s/%v", w.Kind, w.Refusal, w.Took.Round(time.Second)))
				})
				ctx, cancel := context.WithTimeout(t.Context(), time.Second)
				defer cancel()
				if err := c.call(ctx, p, c.name); waits.String() != c.want {
					t.Errorf("got %q for the result %v, want %q", &waits, err, c.want)
				}
			})
		})
	}
}

func TestNestedWaitForSeveralNamesBlamesTheOtherProcess(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		p, warnings := env.startLogging("waiter")
		must(p.LockAll(t.Context(), "a", "c"))
		must(env.start(simba.WithLabel("other")).Lock(t.Context(), "b"))
		go p.WithLock(t.Context(), "outer", func(ctx context.Context, _ *simba.Term) error {
			return errorOnly(p.LockAll(ctx, "a", "b", "c"))
		})
		time.Sleep(62 * time.Second)
		wantOneWarning(t, warnings(), "name=b within=outer holder=other")
	})
}
