package ratelimit_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/internal/testkit/teststore"
)

// fallSilent makes the server answer no call.
func (s *server) fallSilent() {
	s.hook.Store(new(teststore.Before(func(ctx context.Context, _ *teststore.Call) error {
		<-ctx.Done()
		return ctx.Err()
	})))
}

// busyClock calls tooMany after that many readings, because a loop would stop the virtual time.
type busyClock struct {
	actor.GoClock
	readings atomic.Int64
	tooMany  func()
}

func (c *busyClock) Now() actor.Instant {
	if c.readings.Add(1) == 20_000 {
		c.tooMany()
	}
	return c.GoClock.Now()
}

func TestWaitersRestDuringAnOutage(t *testing.T) {
	virtual(t, func(t *testing.T, s *server) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		clock, began := &busyClock{GoClock: actor.NewGoClock(), tooMany: cancel}, time.Now()
		mail := s.open(t, 0, simba.WithClock(clock)).Limiter("mail", 10, time.Second, 5).OrLocal(4)
		var waiters sync.WaitGroup
		for range 100 {
			waiters.Go(func() {
				if err := mail.Wait(ctx, "key"); err != nil {
					t.Error(err)
				}
			})
		}
		time.Sleep(time.Second)
		s.Stop()
		waiters.Wait()
		s.Start(nil, 0)
		wantTime(t, "85 calls at a quarter of the rate", time.Since(began), 33*time.Second, 36*time.Second)
	})
}

func TestLocalCallsDoNotCountAfterTheOutage(t *testing.T) {
	virtual(t, func(t *testing.T, s *server) {
		mail := s.open(t, 0).Limiter("mail", 100, day, 100).OrLocal(4)
		s.Stop()
		wantBurst(t, mail, "key", 25)
		s.Start(nil, 0)
		wantBurst(t, mail, "key", 100)
	})
}

func TestShareHasQuotasRefundsAndALimitOfItsWeights(t *testing.T) {
	virtual(t, func(t *testing.T, s *server) {
		mail := s.open(t, 0).Limiter("mail", 24, day, 24).OrLocal(4)
		s.Stop()
		defer s.Start(nil, 0)
		wantQuota(t, mail, 5, simba.Quota{Remaining: 1, ResetAfter: 20 * time.Hour})
		_, tooLarge := mail.AllowN(t.Context(), "key", 7)
		for _, err := range []error{tooLarge, mail.Refund(t.Context(), "key", 2)} {
			if !errors.Is(err, simba.ErrUnavailable) {
				t.Errorf("got %v, want ErrUnavailable", err)
			}
		}
		wantBurst(t, mail, "key", 3)
		took, err := timed(simba.WaitAtMost(t.Context(), 3*time.Hour), mail.Wait)
		wantTime(t, "the refusal of a waiter", took, 0, 0)
		wantTime(t, "its turn", retryAfter(t, err), 4*time.Hour, 4*time.Hour)
	})
}

func TestOnlyTheFirstCallWaitsForASilentStore(t *testing.T) {
	virtual(t, func(t *testing.T, s *server) {
		views := s.open(t, 0).Limiter("views", 4, time.Second, 4).OrLocal(4)
		s.fallSilent()
		began := time.Now()
		for i := range 400 {
			must(t, views.Allow(t.Context(), fmt.Sprint(i)))
			time.Sleep(50 * ms)
		}
		wantTime(t, "all waits", time.Since(began)-400*50*ms, renew/5, renew/5)
		s.hook.Store(nil)
		for i := range 30 {
			views.Allow(t.Context(), fmt.Sprint(i))
			time.Sleep(500 * ms)
		}
		wantBurst(t, views, "key", 4)
	})
}

func TestAllowObeysWaitAtMost(t *testing.T) {
	virtual(t, func(t *testing.T, s *server) {
		logins, ctx := s.open(t, 0).Limiter("logins", 20, time.Minute, 20), simba.WaitAtMost(t.Context(), 200*ms)
		s.fallSilent()
		defer s.hook.Store(nil)
		if took, err := timed(ctx, logins.Allow); took != 200*ms || !errors.Is(err, simba.ErrUnavailable) {
			t.Errorf("got %v after %v, want ErrUnavailable after 200ms", err, took)
		}
		if took, err := timed(ctx, logins.OrLocal(2).Allow); took != 200*ms || err != nil {
			t.Errorf("with a local share: got %v after %v", err, took)
		}
	})
}

func TestFailedRenewalStopsNoCall(t *testing.T) {
	virtual(t, func(t *testing.T, s *server) {
		api := s.open(t, 0).Limiter("api", 100, time.Second, 50)
		s.onNext("Renew", func(context.Context, func(context.Context) error) error { return errBroken })
		for range 150 {
			time.Sleep(100 * ms)
			must(t, api.Allow(t.Context(), "key"))
		}
	})
}

func TestStoreCountsWithoutASessionAndWhileItWithholdsLeases(t *testing.T) {
	counting(t, func(t *testing.T, s *server) {
		mail := s.open(t, 0).Limiter("mail", 1, time.Hour, 3)
		s.Stop()
		time.Sleep(2 * lease)
		s.Start(teststore.NoData(), lease)
		wantBurst(t, mail, "key", 3)
	})
}

func TestWaiterDoesNotUseUpAKeyWhileAnswersAreLost(t *testing.T) {
	counting(t, func(t *testing.T, s *server) {
		mail := s.open(t, 0).Limiter("mail", 100, day, 100)
		s.loseWrites()
		time.AfterFunc(time.Minute, func() { s.hook.Store(nil) })
		must(t, mail.Wait(t.Context(), "key"))
		wantBurst(t, mail, "key", 98)
	})
}

func TestWaiterBeyondTheShareHoldsUpNoOther(t *testing.T) {
	virtual(t, func(t *testing.T, s *server) {
		mail, large := s.open(t, 0).Limiter("mail", 10, time.Second, 8).OrLocal(4), make(chan error, 1)
		s.Stop()
		go func() { large <- mail.WaitN(t.Context(), "key", 3) }()
		time.Sleep(time.Second)
		must(t, mail.Wait(simba.WaitAtMost(t.Context(), time.Second), "key"))
		if len(large) > 0 {
			t.Errorf("three calls have got %v from a share of two", <-large)
		}
		s.Start(nil, 0)
		must(t, <-large)
	})
}

func TestCallsHardlyWaitDuringALongSilence(t *testing.T) {
	virtual(t, func(t *testing.T, s *server) {
		api := s.open(t, 0).Limiter("api", 100, time.Second, 50)
		s.fallSilent()
		defer s.hook.Store(nil)
		time.Sleep(2 * lease)
		for range 20 {
			if took, err := timed(t.Context(), api.Allow); took > 100*ms || !errors.Is(err, simba.ErrUnavailable) {
				t.Errorf("got %v after %v, want ErrUnavailable within 100ms", err, took)
			}
			time.Sleep(time.Second)
		}
	})
}
