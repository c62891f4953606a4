package ratelimit_test

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba"
)

func TestWaitersPassInOrderAtTheirTurns(t *testing.T) {
	virtual(t, func(t *testing.T, s *server) {
		mail, began := s.open(t, 0).Limiter("mail", 1, time.Second, 2), time.Now()
		var waiters sync.WaitGroup
		for i := range 40 { // more than a process books in advance
			waiters.Go(func() {
				want := time.Duration(max(0, i-1)) * time.Second
				if err := mail.Wait(t.Context(), "key"); err != nil || time.Since(began) != want {
					t.Errorf("waiter %d gets %v after %v, want its turn after %v", i, err, time.Since(began), want)
				}
			})
			synctest.Wait()
		}
		waiters.Wait()
	})
}

func TestWaitersUseABurstThatExceedsTheTurnsBookedInAdvance(t *testing.T) {
	virtual(t, func(t *testing.T, s *server) {
		mail, began := s.open(t, 10*ms).Limiter("mail", 1, time.Hour, 20), time.Now()
		var waiters sync.WaitGroup
		for range 20 {
			waiters.Go(func() {
				if err := mail.Wait(t.Context(), "key"); err != nil {
					t.Error(err)
				}
			})
		}
		waiters.Wait()
		wantTime(t, "two counts", time.Since(began), 0, either(s, 20*ms, 80*ms))
	})
}

func TestReplicasGetEqualTurnsAtAnyDistance(t *testing.T) {
	for name, c := range map[string]struct {
		step    time.Duration
		waiters [3]int // of the replicas that are 1, 2 and 3 ms away
		least   int64  // of 300 turns, for each replica
	}{
		"one waiter each":                  {100 * ms, [3]int{1, 1, 1}, 95},
		"the nearest has many more":        {500 * ms, [3]int{200, 20, 20}, 95},
		"the next turn is too far to book": {time.Minute, [3]int{2, 2, 2}, 95},
	} {
		t.Run(name, func(t *testing.T) {
			virtual(t, func(t *testing.T, s *server) {
				tr := newTraffic(t)
				var passes [3][]*atomic.Int64
				for i, n := range c.waiters {
					mail := s.open(t, time.Duration(i+1)*ms).Limiter("mail", 1, c.step, 1)
					for range n {
						passes[i] = append(passes[i], tr.add(mail.Wait, 0))
					}
				}
				time.Sleep(300 * c.step)
				burst := tr.burst(c.step)
				var turns [3]int64
				for i := range passes {
					for _, n := range passes[i] {
						turns[i] += n.Load()
					}
				}
				if slices.Min(turns[:]) < c.least || len(tr.passes) < 298 || burst > 1.1 {
					t.Errorf("got %v turns with a burst of %.2f, want 300 in equal parts", turns, burst)
				}
			})
		})
	}
}

func TestWaitIsRefusedAsSoonAsItsTurnIsKnownToBeTooLate(t *testing.T) {
	virtual(t, func(t *testing.T, s *server) {
		near, other := s.open(t, 0).Limiter("mail", 1, time.Minute, 1), s.open(t, 0).Limiter("mail", 1, time.Minute, 1)
		must(t, near.Wait(t.Context(), "key"))
		within := func(l *simba.Limiter, d time.Duration) (time.Duration, error) {
			ctx, cancel := context.WithTimeout(t.Context(), d)
			defer cancel()
			return timed(ctx, l.Wait)
		}
		wantRefusal := func(when string, l *simba.Limiter, d, turn time.Duration) {
			took, err := within(l, d)
			wantTime(t, when, took, 0, 0)
			wantTime(t, when, retryAfter(t, err), turn, turn)
		}
		wantRefusal("by the known debt", near, 59*time.Second, time.Minute)
		wantRefusal("by the note", other, 59*time.Second, time.Minute)
		go near.Wait(t.Context(), "key")
		synctest.Wait()
		wantRefusal("behind a waiter", near, 119*time.Second, 2*time.Minute)
		took, err := within(near, 121*time.Second)
		must(t, err)
		wantTime(t, "the refusals have cost no turn", took, 2*time.Minute, 2*time.Minute)
	})
}

func TestWaitersThatGiveUpPassTheirTurnOn(t *testing.T) {
	virtual(t, func(t *testing.T, s *server) {
		mail := s.open(t, 0).Limiter("mail", 1, 2*time.Second, 1)
		must(t, mail.Wait(t.Context(), "key"))
		for range 100 {
			ctx, cancel := context.WithCancel(t.Context())
			time.AfterFunc(10*ms, cancel)
			if err := mail.Wait(ctx, "key"); !errors.Is(err, context.Canceled) {
				t.Fatalf("got %v, want the error of the context", err)
			}
		}
		took, err := timed(t.Context(), mail.Wait)
		must(t, err)
		wantTime(t, "the rest of the first step", took, time.Second, time.Second)
	})
}

func TestWaiterThatLeavesKeepsTheOrderOfTheOthers(t *testing.T) {
	virtual(t, func(t *testing.T, s *server) {
		mail, order := s.open(t, 0).Limiter("mail", 1, time.Second, 1), make(chan int, 4)
		wantBurst(t, mail, "key", 1)
		leaving, leave := context.WithCancel(t.Context())
		for i, ctx := range []context.Context{t.Context(), t.Context(), leaving, t.Context()} {
			go func() {
				mail.Wait(ctx, "key")
				order <- i
			}()
			synctest.Wait()
		}
		leave()
		if got := []int{<-order, <-order, <-order, <-order}; !slices.Equal(got, []int{2, 0, 1, 3}) {
			t.Errorf("the waiters return in the order %v", got)
		}
	})
}

func TestProcessThatEndsWastesFewTurns(t *testing.T) {
	for name, c := range map[string]struct{ step, longest time.Duration }{
		"a fast rate": {100 * ms, renew + 100*ms},
		"a slow rate": {time.Hour, time.Hour},
	} {
		t.Run(name, func(t *testing.T) {
			virtual(t, func(t *testing.T, s *server) {
				old, tr := s.open(t, 0), newTraffic(t)
				for range 500 {
					tr.add(old.Limiter("mail", 1, c.step, 1).Wait, 0)
				}
				time.Sleep(time.Second)
				must(t, old.Close(t.Context()))
				took, err := timed(t.Context(), s.open(t, 0).Limiter("mail", 1, c.step, 1).Wait)
				must(t, err)
				wantTime(t, "the wait of the next process", took, 0, c.longest)
			})
		})
	}
}

func TestCloseEndsWaitersAndLaterCalls(t *testing.T) {
	virtual(t, func(t *testing.T, s *server) {
		c, unused, ended := s.open(t, 0), s.open(t, 0), make(chan error)
		mail := c.Limiter("mail", 1, time.Hour, 1).OrLocal(1)
		wantBurst(t, mail, "key", 1)
		go func() { ended <- mail.Wait(t.Context(), "key") }()
		synctest.Wait()
		began := time.Now()
		must(t, errors.Join(c.Close(t.Context()), unused.Close(t.Context())))
		for _, err := range []error{<-ended, mail.Allow(t.Context(), "new"), unused.Limiter("mail", 1, time.Hour, 1).Wait(t.Context(), "new")} {
			if err != simba.ErrClosed {
				t.Errorf("got %v, want ErrClosed", err)
			}
		}
		wantTime(t, "Close", time.Since(began), 0, 0)
	})
}

func TestDrainingRunIsServed(t *testing.T) {
	virtual(t, func(t *testing.T, s *server) {
		c, sent := s.open(t, ms), 0
		mail := c.Limiter("mail", 1, time.Second, 1)
		go c.OnceWith(t.Context(), "newsletter", "1", simba.OnceOptions{Drain: time.Minute}, func(ctx context.Context, _ *simba.Term) error {
			for ; sent < 30; sent++ {
				if err := mail.Wait(ctx, "key"); err != nil {
					return err
				}
			}
			return nil
		})
		time.Sleep(1500 * ms)
		if must(t, c.Close(t.Context())); sent != 30 {
			t.Errorf("the run has sent %d mails, want 30", sent)
		}
	})
}

func TestTurnsOfWaitersThatLeaveComeBack(t *testing.T) {
	for _, step := range []time.Duration{100 * ms, 2 * time.Second, 25 * time.Second} {
		t.Run(step.String(), func(t *testing.T) {
			virtual(t, func(t *testing.T, s *server) {
				tr := newTraffic(t)
				for i := range 8 {
					mail := s.open(t, time.Duration(8-i)*ms).Limiter("mail", 1, step, 1)
					for range 20 {
						tr.add(mail.Wait, 0)
					}
				}
				time.Sleep(10*step + step/2)
				tr.stop()
				time.Sleep(2 * time.Second)
				quota, err := s.open(t, 0).Limiter("mail", 1, step, 1).AllowN(t.Context(), "key", 0)
				must(t, err)
				wantTime(t, "two seconds after the last waiter", quota.ResetAfter, 0, step/2)
			})
		})
	}
}

func TestTurnBeforeThatOfADifferentProcessStaysUsed(t *testing.T) {
	virtual(t, func(t *testing.T, s *server) {
		first, leaving, tr := s.open(t, 0).Limiter("mail", 1, 5*time.Second, 1), newTraffic(t), newTraffic(t)
		must(t, first.Allow(t.Context(), "key"))
		leaving.add(first.Wait, 0)
		synctest.Wait()
		tr.add(s.open(t, 0).Limiter("mail", 1, 5*time.Second, 1).Wait, 0)
		synctest.Wait()
		leaving.stop()
		time.Sleep(time.Second)
		tr.add(s.open(t, 0).Limiter("mail", 1, 5*time.Second, 1).Wait, 0)
		time.Sleep(time.Minute)
		if burst := tr.burst(5 * time.Second); burst != 1 {
			t.Errorf("got a burst of %.1f", burst)
		}
	})
}

func TestProcessesTakeTurnsInALongQueue(t *testing.T) {
	virtual(t, func(t *testing.T, s *server) {
		tr := newTraffic(t)
		for i := range 10 {
			vendor := s.open(t, time.Duration(i)*ms).Limiter("vendor", 100, time.Hour, 5)
			tr.add(func(ctx context.Context, key string) error {
				took, err := timed(ctx, vendor.Wait)
				wantTime(t, "a wait behind nine others", took, 0, 6*time.Minute+time.Second)
				return err
			}, time.Second)
		}
		time.Sleep(time.Hour)
		if tr.stop(); len(tr.passes) < 104 {
			t.Errorf("%d calls have passed", len(tr.passes))
		}
	})
}

func TestSlowAnswerAddsNoCall(t *testing.T) {
	virtual(t, func(t *testing.T, s *server) {
		s.onNext(s.write(), func(ctx context.Context, do func(context.Context) error) error {
			defer time.Sleep(80 * ms)
			return do(ctx)
		})
		tr := newTraffic(t)
		for range 2 {
			vendor := s.open(t, ms).Limiter("vendor", 99, time.Second, 1)
			for range 100 {
				tr.add(vendor.Wait, 0)
			}
		}
		time.Sleep(3 * time.Second)
		if burst := tr.burst(time.Second / 99); burst >= 2 || len(tr.passes) < 270 {
			t.Errorf("%d calls have passed, with a burst of %.1f", len(tr.passes), burst)
		}
	})
}

func TestWaitersUseAFastRateAtADistance(t *testing.T) {
	virtual(t, func(t *testing.T, s *server) {
		tr := newTraffic(t)
		for _, c := range []*simba.Client{s.open(t, 20*ms), s.open(t, 20*ms), s.open(t, 20*ms)} {
			api := c.Limiter("api", 1000, time.Second, 10)
			for range 200 {
				tr.add(api.Wait, 0)
			}
		}
		time.Sleep(5 * time.Second)
		if tr.stop(); len(tr.passes) < 4750 || len(tr.passes) > 5010 {
			t.Errorf("%d calls have passed, want 95%% of 5,000", len(tr.passes))
		}
	})
}

func TestNewWaiterTakesASpareTurn(t *testing.T) {
	virtual(t, func(t *testing.T, s *server) {
		mail, leaving, other := s.open(t, 0).Limiter("mail", 1, 5*time.Second, 1), newTraffic(t), newTraffic(t)
		must(t, mail.Allow(t.Context(), "key"))
		leaving.add(mail.Wait, 0)
		synctest.Wait()
		other.add(s.open(t, 0).Limiter("mail", 1, 5*time.Second, 1).Wait, 0) // so the first turn cannot go back
		synctest.Wait()
		leaving.stop()
		time.Sleep(4900 * ms)
		took, err := timed(t.Context(), mail.Wait)
		must(t, err)
		wantTime(t, "the wait", took, 100*ms, 100*ms)
	})
}

func TestLargeWaiterGetsItsTurnAfterSmallOnesHaveLeft(t *testing.T) {
	virtual(t, func(t *testing.T, s *server) {
		api, leaving, small := s.open(t, 0).Limiter("api", 20, time.Second, 10), newTraffic(t), newTraffic(t)
		must(t, api.WaitN(t.Context(), "key", 10))
		leaving.add(api.Wait, 0)
		leaving.add(api.Wait, 0)
		synctest.Wait()
		time.AfterFunc(ms, func() { small.add(api.Wait, 0) })
		time.AfterFunc(2*ms, func() { leaving.stop() })
		took, err := timed(simba.WaitAtMost(t.Context(), time.Minute), func(ctx context.Context, key string) error { return api.WaitN(ctx, key, 10) })
		must(t, err)
		wantTime(t, "ten calls behind two lost turns", took, 500*ms, 600*ms)
	})
}
