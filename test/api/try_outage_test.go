package api_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/simba-go/simba"
)

// tries has the calls that make one attempt for the name "n".
var tries = map[string]func(context.Context, *simba.Client) error{
	"TryLock": func(ctx context.Context, c *simba.Client) error { return errorOnly(c.TryLock(ctx, "n")) },
	"TryAcquire": func(ctx context.Context, c *simba.Client) error {
		return errorOnly(c.Semaphore("n", 1).TryAcquire(ctx))
	},
	"unordered TryAcquire": func(ctx context.Context, c *simba.Client) error {
		return errorOnly(c.Semaphore("n", 1).Unordered().TryAcquire(ctx))
	},
	"RWLock.TryLock": func(ctx context.Context, c *simba.Client) error { return errorOnly(c.RWLock("n").TryLock(ctx)) },
	"TryRLock":       func(ctx context.Context, c *simba.Client) error { return errorOnly(c.RWLock("n").TryRLock(ctx)) },
}

type tryResults struct{ won, held, failed int }

// tryTogether makes 40 calls that overlap, and counts their results.
func tryTogether(try func() error) (r tryResults) {
	var mu sync.Mutex
	var calls sync.WaitGroup
	for range 40 {
		calls.Go(func() {
			err := try()
			mu.Lock()
			defer mu.Unlock()
			switch {
			case err == nil:
				r.won++
			case errors.As(err, new(*simba.HeldError)):
				r.held++
			case errors.As(err, new(*simba.NotAcquiredError)):
				r.failed++
			}
		})
		time.Sleep(time.Millisecond)
	}
	calls.Wait()
	return r
}

func failSlowly(context.Context, func() error) error {
	time.Sleep(20 * time.Millisecond)
	return errUnavailable
}

func TestTriesInAnOutageNameNoHolder(t *testing.T) {
	for call, try := range tries {
		for kind, fault := range map[string]fault{"refused": failSlowly, "silent": hang} {
			for _, age := range []time.Duration{0, 2 * interval, 2 * lease} {
				t.Run(fmt.Sprint(call, "/", kind, "/", age), func(t *testing.T) {
					virtualTime(t, func(t *testing.T, env *testEnv) {
						p := env.start()
						p.store.inject(fault)
						defer p.store.heal()
						time.Sleep(age)
						if got := tryTogether(func() error { return try(t.Context(), p.Client) }); got.failed != 40 {
							t.Errorf("got %+v, want only failures", got)
						}
					})
				})
			}
		}
	}
}

func TestTryLockInAnOutageKnowsWhetherItsClientHoldsTheName(t *testing.T) {
	for user, use := range map[string]func(*process){
		"lock":     func(p *process) { go p.Lock(context.Background(), "n") },
		"election": func(p *process) { must(p.Elect("n", simba.Listener{})) },
	} {
		for _, holds := range []bool{true, false} {
			t.Run(fmt.Sprint(user, "/", holds), func(t *testing.T) {
				virtualTime(t, func(t *testing.T, env *testEnv) {
					p := env.start()
					defer p.store.heal()
					if !holds {
						p.store.inject(fail)
					}
					use(p)
					time.Sleep(time.Second)
					p.store.inject(fail)
					for range 2 { // before and after a renewal has failed
						_, err := p.TryLock(t.Context(), "n")
						if errors.As(err, new(*simba.HeldError)) != holds || errors.Is(err, errUnavailable) == holds {
							t.Errorf("got %v", err)
						}
						time.Sleep(interval)
					}
				})
			})
		}
	}
}

func TestOneOfManyTriesWinsWhenTheStoreAnswers(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		p := env.start()
		p.store.inject(delayReply(time.Second), opAcquire)
		impatient, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
		defer cancel()
		go p.TryLock(impatient, "n") // its timeout is no result for the others
		time.Sleep(time.Millisecond)
		got := tryTogether(func() error { return errorOnly(p.TryLock(t.Context(), "n")) })
		if want := (tryResults{won: 1, held: 39}); got != want {
			t.Errorf("got %+v, want %+v", got, want)
		}
	})
}
