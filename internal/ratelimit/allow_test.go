package ratelimit_test

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/testkit/teststore"
	"github.com/simba-go/simba/schedule/jobs"
)

func TestBurstPassesAndThenOneCallInEachStep(t *testing.T) {
	virtual(t, func(t *testing.T, s *server) {
		mail := s.open(t, 0).Limiter("mail", 10, time.Second, 5)
		wantTime(t, "after the burst", wantBurst(t, mail, "key", 5), 100*ms, 100*ms)
		time.Sleep(100*ms - 1)
		wantTime(t, "just before the turn", wantBurst(t, mail, "key", 0), 1, 1)
		time.Sleep(time.Nanosecond)
		wantBurst(t, mail, "key", 1)
		time.Sleep(time.Hour)
		wantBurst(t, mail, "key", 5)
	})
}

func TestKeysAndNamesAreIndependent(t *testing.T) {
	virtual(t, func(t *testing.T, s *server) {
		c, long := s.open(t, 0), strings.Repeat("n", backend.MaxName-1)
		for _, name := range []string{"mail", long + "a", long + "b"} {
			for _, key := range []string{"", "a b\x00\xff", "A B\x00\xff", strings.Repeat("k", 1<<16)} {
				wantBurst(t, c.Limiter(name, 1, time.Hour, 2), key, 2)
			}
		}
	})
}

func TestLimitersOfOneNameShareTheDebt(t *testing.T) {
	virtual(t, func(t *testing.T, s *server) {
		a, b := s.open(t, 0), s.open(t, 0)
		must(t, a.Limiter("mail", 1, time.Hour, 4).Allow(t.Context(), "key"))
		must(t, a.Limiter("mail", 1, time.Hour, 4).Allow(t.Context(), "key"))
		must(t, a.Limiter("mail", 1, time.Hour, 4).OrLocal(2).Allow(t.Context(), "key"))
		wantBurst(t, b.Limiter("mail", 1, time.Hour, 4), "key", 1)
		wantBurst(t, a.Limiter("mail", 1, time.Hour, 4), "key", 0)
	})
}

func TestStepIsRoundedUp(t *testing.T) {
	virtual(t, func(t *testing.T, s *server) {
		got := wantBurst(t, s.open(t, 0).Limiter("mail", 3, time.Second, 1), "key", 1)
		wantTime(t, "a third of a second", got, 333_333_334, 333_333_334)
	})
}

func TestExtremeRatesAreValid(t *testing.T) {
	virtual(t, func(t *testing.T, s *server) {
		c := s.open(t, 0)
		wantBurst(t, c.Limiter("fast", 1e9, time.Second, 3), "key", 3)
		wantBurst(t, c.Limiter("slow", 1, 365*24*time.Hour, 2).OrLocal(2), "key", 2)
		must(t, c.Limiter("wide", math.MaxInt32, time.Hour, math.MaxInt32).Allow(t.Context(), "key"))
	})
}

func TestInvalidArgumentsFailImmediately(t *testing.T) {
	virtual(t, func(t *testing.T, s *server) {
		c := s.open(t, time.Second)
		for want, l := range map[string]*simba.Limiter{
			`"mail" cannot have 0 calls in 1s: want at least 1 call`: c.Limiter("mail", 0, time.Second, 1),
			"1 calls in 0s":                   c.Limiter("mail", 1, 0, 1).OrLocal(3),
			"1 calls in -1s":                  c.Limiter("mail", 1, -time.Second, 1),
			"a burst of 0":                    c.Limiter("mail", 1, time.Second, 0),
			"one call in a nanosecond":        c.Limiter("mail", math.MaxInt, 1, 1),
			"allows the burst within two":     c.Limiter("mail", 1, math.MaxInt64, 1),
			"with a burst of 2147483647":      c.Limiter("mail", 1, time.Hour, math.MaxInt32),
			"OrLocal(0): want at least 1":     c.Limiter("mail", 1, time.Second, 1).OrLocal(0).OrLocal(1),
			"one call in two years":           c.Limiter("mail", 1, time.Second, 1).OrLocal(math.MaxInt),
			`invalid name "a b"`:              c.Limiter("a b", 1, time.Second, 1),
			"Simba reserves the names that c": c.Limiter("a:simba.rate", 1, time.Second, 1),
		} {
			for _, call := range []func(context.Context, string) error{l.Allow, l.Wait} {
				if took, err := timed(t.Context(), call); err == nil || !strings.Contains(err.Error(), want) || took > 0 {
					t.Errorf("got %v after %v, want %q", err, took, want)
				}
			}
		}
	})
}

func TestErrorNamesTheTimeButNotTheKey(t *testing.T) {
	err := &simba.RateError{Name: "mail", RetryAfter: 1500*ms + 1}
	if got, want := err.Error(), `simba: the rate of "mail" is used up; retry in 1.501s`; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestRefusedKeyCostsOneLookInASecond(t *testing.T) {
	virtual(t, func(t *testing.T, s *server) {
		mail := s.open(t, 0).Limiter("mail", 1, time.Minute, 1)
		wantBurst(t, mail, "key", 1)
		synctest.Wait()
		s.calls.Store(0)
		for range 1000 {
			time.Sleep(10 * ms)
			wantBurst(t, mail, "key", 0)
		}
		if s.calls.Load() != 10 {
			t.Errorf("got %d calls of the store in 10 s, want 10", s.calls.Load())
		}
	})
}

func TestCallTakesOneRoundTripWhereTheStoreCounts(t *testing.T) {
	counting(t, func(t *testing.T, s *server) {
		c := s.open(t, 20*ms)
		for _, per := range []time.Duration{time.Second, 24 * time.Hour} {
			took, err := timed(t.Context(), c.Limiter("mail", 10, per, 10).Allow)
			must(t, err)
			wantTime(t, per.String(), took, 20*ms, 20*ms)
		}
	})
}

func TestCallersOfOneProcessShareRoundTrips(t *testing.T) {
	virtual(t, func(t *testing.T, s *server) {
		mail := s.open(t, 10*ms).Limiter("mail", 60, time.Minute, 60)
		s.calls.Store(0)
		var passed atomic.Int64
		var callers sync.WaitGroup
		for range 100 {
			callers.Go(func() {
				if mail.Allow(t.Context(), "key") == nil {
					passed.Add(1)
				}
			})
		}
		callers.Wait()
		if most := either[int64](s, 2, 8); passed.Load() != 60 || s.calls.Load() > most { // the first asks alone
			t.Errorf("%d calls have passed with %d calls of the store, want 60 with %d", passed.Load(), s.calls.Load(), most)
		}
	})
}

func TestCallersThatComeBackStayTogether(t *testing.T) {
	counting(t, func(t *testing.T, s *server) {
		mail, tr := s.open(t, 20*ms).Limiter("mail", 1000, time.Second, 1000), newTraffic(t)
		for range 4 {
			tr.add(mail.Allow, 0)
			synctest.Wait()
		}
		time.Sleep(2 * time.Second)
		if tr.stop(); len(tr.passes) < 390 {
			t.Errorf("four callers have made %d calls in 100 round trips", len(tr.passes))
		}
	})
}

func TestManyKeysShareFewRequests(t *testing.T) {
	counting(t, func(t *testing.T, s *server) {
		c, mayAnswer := s.open(t, 0), make(chan struct{})
		var requests atomic.Int64
		s.hook.Store(new(teststore.Before(func(_ context.Context, call *teststore.Call) error {
			if call.Method == "Count" {
				requests.Add(1)
				<-mayAnswer
			}
			return nil
		})))
		var callers sync.WaitGroup
		for i := range 5000 {
			callers.Go(func() { // both limiters have the same keys at the store
				mail := c.Limiter("mail", 2, time.Minute, 2+i%2)
				if err := mail.Allow(t.Context(), fmt.Sprint(i/2)); err != nil {
					t.Error(err)
				}
			})
		}
		synctest.Wait()
		inFlight := requests.Load()
		close(mayAnswer)
		callers.Wait()
		// A batch has each key once, so it may be only half full.
		if rest := requests.Load() - inFlight; inFlight > 4 || rest > 2*5000/backend.MaxBatch+2 {
			t.Errorf("%d requests were in flight together, and %d have followed", inFlight, rest)
		}
	})
}

func TestCallThatIsCancelledBeforeItsRoundIsNotCounted(t *testing.T) {
	inRounds(t, func(t *testing.T, s *server) {
		mail := s.open(t, 10*ms).Limiter("mail", 1, time.Hour, 2)
		ctx, cancel := context.WithTimeout(t.Context(), ms)
		defer cancel()
		for range 2 { // during the call, and before it
			if err := mail.Allow(ctx, "key"); !errors.Is(err, context.DeadlineExceeded) {
				t.Fatalf("got %v, want the error of the context", err)
			}
		}
		wantBurst(t, mail, "key", 2)
	})
}

func TestKeysAreNoJobsAndLeaveNoRecord(t *testing.T) {
	virtual(t, func(t *testing.T, s *server) {
		c := s.open(t, 0)
		for user := range 200 {
			wantBurst(t, c.Limiter("logins", 5, time.Minute, 2), fmt.Sprint(user), 2)
		}
		if found, err := jobs.All(t.Context(), c); err != nil || len(found) > 0 {
			t.Errorf("got the jobs %v and %v, want none", found, err)
		}
		time.Sleep(3 * time.Minute)
		if data := s.Backup(); data.StoredNotes()+data.StoredTallies() > 0 || len(data.Records(0)) > 0 {
			t.Errorf("%d notes and the leases %q are left", data.StoredNotes()+data.StoredTallies(), data.Records(0))
		}
	})
}

func TestStoreThatMayLoseRecordsIsAccepted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		wantBurst(t, open(t, &teststore.Lossy{Store: newMemory()}).Limiter("mail", 1, time.Hour, 2), "key", 2)
	})
}

func TestStoreWithoutExtendedNotesFailsEachKindOfCall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mail := open(t, teststore.Basic(newMemory())).Limiter("mail", 1, time.Hour, 1)
		for _, call := range []func(context.Context, string) error{mail.Allow, mail.Wait, mail.OrLocal(1).Allow} {
			if err := call(t.Context(), "key"); !errors.Is(err, backend.ErrNoExtendedNotes) {
				t.Errorf("got %v, want ErrNoExtendedNotes", err)
			}
		}
	})
}
