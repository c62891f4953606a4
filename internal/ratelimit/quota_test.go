package ratelimit_test

import (
	"context"
	"errors"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba"
)

const day = 24 * time.Hour

func wantQuota(t *testing.T, l *simba.Limiter, n int, want simba.Quota) {
	t.Helper()
	if got, err := l.AllowN(t.Context(), "key", n); err != nil || got != want {
		t.Fatalf("AllowN(%d) returned %+v, %v; want %+v", n, got, err, want)
	}
}

func TestAllowNCountsAllOrNone(t *testing.T) {
	virtual(t, func(t *testing.T, s *server) {
		api := s.open(t, 0).Limiter("api", 60, time.Minute, 10)
		wantQuota(t, api, 0, simba.Quota{Remaining: 10})
		wantQuota(t, api, 7, simba.Quota{Remaining: 3, ResetAfter: 7 * time.Second})
		time.Sleep(500 * ms)
		for range 2 { // from the store, and from what the process knows
			got, err := api.AllowN(t.Context(), "key", 5)
			want := simba.RateError{Name: "api", RetryAfter: 1500 * ms, Quota: simba.Quota{Remaining: 3, ResetAfter: 6500 * ms}}
			if e, ok := errors.AsType[*simba.RateError](err); !ok || *e != want || got != want.Quota {
				t.Fatalf("got %+v, %#v; want %+v", got, err, want)
			}
		}
		wantQuota(t, api, 3, simba.Quota{ResetAfter: 9500 * ms})
		wantQuota(t, api, 0, simba.Quota{ResetAfter: 9500 * ms})
	})
}

func TestNumberBeyondTheBurstIsAnError(t *testing.T) {
	counting(t, func(t *testing.T, s *server) {
		api := s.open(t, 0).Limiter("api", 1, time.Second, 10)
		for _, n := range []int{-1, 11} {
			_, err := api.AllowN(t.Context(), "key", n)
			for _, err := range []error{err, api.WaitN(t.Context(), "key", n), api.Refund(t.Context(), "key", n)} {
				if err == nil || errors.Is(err, simba.ErrRateLimited) || !strings.Contains(err.Error(), "want 0 to its burst of 10") {
					t.Errorf("%d calls: got %v", n, err)
				}
			}
		}
	})
}

func TestDifferentWeightsFillTheBurstExactly(t *testing.T) {
	virtual(t, func(t *testing.T, s *server) {
		var passed atomic.Int64
		var callers sync.WaitGroup
		for range 3 {
			api := s.open(t, 10*ms).Limiter("api", 100, day, 100)
			for i := range 200 {
				callers.Go(func() {
					n := []int{7, 1, 30, 1}[i%4]
					if _, err := api.AllowN(t.Context(), "key", n); err == nil {
						passed.Add(int64(n))
					} else if !errors.Is(err, simba.ErrRateLimited) {
						t.Error(err)
					}
				})
			}
		}
		if callers.Wait(); passed.Load() != 100 {
			t.Errorf("%d calls have passed, want 100", passed.Load())
		}
	})
}

func TestWaitNWaitsForAllItsCallsAndIsNotKeptOutBySmallOnes(t *testing.T) {
	virtual(t, func(t *testing.T, s *server) {
		large, tr := s.open(t, 0).Limiter("api", 1, time.Second, 100), newTraffic(t)
		must(t, large.WaitN(t.Context(), "key", 100))
		tr.add(s.open(t, 0).Limiter("api", 1, time.Second, 100).Wait, 0)
		time.Sleep(500 * ms)
		took, err := timed(t.Context(), func(ctx context.Context, key string) error { return large.WaitN(ctx, key, 80) })
		must(t, err)
		wantTime(t, "80 calls behind one", took, 80500*ms, 80500*ms)
	})
}

func TestRefundAndResetReachOtherProcesses(t *testing.T) {
	virtual(t, func(t *testing.T, s *server) {
		a, b := s.open(t, 0).Limiter("logins", 5, time.Hour, 5), s.open(t, 0).Limiter("logins", 5, time.Hour, 5)
		wantBurst(t, a, "key", 5)
		must(t, a.Refund(t.Context(), "key", 2))
		wantBurst(t, a, "key", 2)
		wantBurst(t, b, "key", 0)
		must(t, a.Reset(t.Context(), "key"))
		time.Sleep(renew / 5)
		must(t, b.Allow(t.Context(), "key"))
		must(t, b.Refund(t.Context(), "key", 3)) // more than it has used
		wantBurst(t, a, "key", 5)
	})
}

func TestResetWakesWaiters(t *testing.T) {
	virtual(t, func(t *testing.T, s *server) {
		a, b := s.open(t, 0).Limiter("api", 24, day, 10), s.open(t, 0).Limiter("api", 24, day, 10)
		for resets, longest := range map[*simba.Limiter]time.Duration{a: 0, b: 2 * lease} {
			for used, n := range map[int]int{10: 1, 9: 10} { // the latter books its turn
				must(t, errors.Join(a.Reset(t.Context(), "key"), a.WaitN(t.Context(), "key", used)))
				time.AfterFunc(time.Minute+ms, func() { resets.Reset(t.Context(), "key") })
				took, err := timed(t.Context(), func(ctx context.Context, key string) error { return a.WaitN(ctx, key, n) })
				must(t, err)
				wantTime(t, "after the reset", took-time.Minute-ms, 0, longest)
				wantBurst(t, a, "key", 10-n)
			}
		}
	})
}

func TestUnconfirmedRefundIsNotRepeated(t *testing.T) {
	virtual(t, func(t *testing.T, s *server) {
		api := s.open(t, 0).Limiter("api", 5, day, 5)
		wantBurst(t, api, "key", 5)
		s.loseWrites()
		if err := api.Refund(t.Context(), "key", 2); !errors.Is(err, simba.ErrUnknownOutcome) || !strings.Contains(err.Error(), "may not have given") {
			t.Errorf("got %v, want an unknown outcome", err)
		}
		s.hook.Store(nil)
		time.Sleep(lease)
		wantBurst(t, api, "key", 2)
	})
}

func TestEachPeriodOfANameIsALimit(t *testing.T) {
	virtual(t, func(t *testing.T, s *server) {
		c, passed := s.open(t, 0), 0
		minute, daily := c.Limiter("maps", 3, time.Minute, 3), c.Limiter("maps", 30, day, 30)
		for range 20 {
			for range 4 {
				if minute.Allow(t.Context(), "key") == nil && daily.Allow(t.Context(), "key") == nil {
					passed++
				}
			}
			if time.Sleep(time.Minute); passed%3 != 0 {
				t.Fatalf("%d calls have passed, want 3 in each minute", passed)
			}
		}
		if passed != 30 {
			t.Errorf("%d calls have passed, want 30", passed)
		}
	})
}

func TestChangedRateAppliesImmediately(t *testing.T) {
	virtual(t, func(t *testing.T, s *server) {
		c := s.open(t, 0)
		wantBurst(t, c.Limiter("api", 100, day, 100), "key", 100)
		wantTime(t, "a larger plan", wantBurst(t, c.Limiter("api", 8640, day, 150), "key", 50), 10*time.Second, 10*time.Second)
		wantBurst(t, c.Limiter("api", 10, time.Second, 20), "key", 20)
		small := c.Limiter("api", 1, day, 1)
		wantTime(t, "a smaller plan", wantBurst(t, small, "key", 0), 1500*time.Second, 1500*time.Second)
		time.Sleep(1500 * time.Second)
		synctest.Wait()
		wantBurst(t, small, "key", 1)
	})
}

func TestWaiterOfASmallerPlanRestsUntilTheKeyIsForgotten(t *testing.T) {
	virtual(t, func(t *testing.T, s *server) {
		c := s.open(t, ms)
		must(t, c.Limiter("api", 60, time.Minute, 20).WaitN(t.Context(), "key", 20))
		took, err := timed(t.Context(), c.Limiter("api", 1, time.Minute, 1).Wait)
		must(t, err)
		wantTime(t, "the wait", took, 19*time.Second, 21*time.Second)
		if s.calls.Load() > 20 {
			t.Errorf("got %d calls of the store", s.calls.Load())
		}
	})
}

func TestRefundGivesNoWaiterTheTimeOfABookedTurn(t *testing.T) {
	virtual(t, func(t *testing.T, s *server) {
		vendor, tr := s.open(t, 0).Limiter("vendor", 1, time.Second, 1), newTraffic(t)
		must(t, vendor.Allow(t.Context(), "key"))
		tr.add(s.open(t, 0).Limiter("vendor", 1, time.Second, 1).Wait, 0)
		time.Sleep(100 * ms)
		must(t, vendor.Refund(t.Context(), "key", 1))
		tr.add(vendor.Wait, 0)
		time.Sleep(5 * time.Second)
		if burst := tr.burst(time.Second); burst != 1 {
			t.Errorf("got a burst of %.1f", burst)
		}
	})
}

func TestSmallWaiterTakesOnlyItsPartOfALargeTurn(t *testing.T) {
	virtual(t, func(t *testing.T, s *server) {
		api := s.open(t, 0).Limiter("api", 1, time.Second, 10)
		must(t, api.WaitN(t.Context(), "key", 10))
		leaving, leave := context.WithCancel(t.Context())
		go api.WaitN(leaving, "key", 10)
		synctest.Wait()
		time.AfterFunc(200*ms, leave)
		took, err := timed(t.Context(), api.Wait)
		must(t, err)
		wantTime(t, "the wait", took, time.Second, time.Second)
		wantQuota(t, api, 0, simba.Quota{ResetAfter: 10 * time.Second})
	})
}

func TestRefusalWithoutTheStoreNamesNoTimeThatIsTooEarly(t *testing.T) {
	counting(t, func(t *testing.T, s *server) {
		mail := s.open(t, 100*ms).Limiter("mail", 1, time.Minute, 1)
		turn := time.Now().Add(50*ms + time.Minute)
		wantBurst(t, mail, "key", 1)
		wait := retryAfter(t, mail.Allow(t.Context(), "key"))
		wantTime(t, "RetryAfter beyond the turn", wait-time.Until(turn), 0, 100*ms)
	})
}
