package records_test

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/memory"
	"github.com/simba-go/simba/internal/job"
)

const keep = 72 * time.Hour

func wantKept(t testing.TB, c *simba.Client, key string, wantRan bool) simba.OnceResult {
	t.Helper()
	r, err := c.OnceWith(t.Context(), "job", key, simba.OnceOptions{Keep: keep}, succeed)
	if r.Ran != wantRan || err != nil {
		t.Errorf("key %q: got %+v, %v; want Ran to be %t", key, r, err, wantRan)
	}
	return r
}

// keptKeys counts the records of kept keys, including those that have expired.
func keptKeys(t testing.TB, s *store, keys ...string) (n int) {
	for _, key := range keys {
		entries, err := s.ReadNotes(t.Context(), []string{job.KeyName("job", key)})
		must(t, err)
		n += int(min(entries[0].Note.Version, 1))
	}
	return n
}

func TestKeyIsKeptForExactlyItsTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStore()
		a, b := s.link(0).open(t, simba.WithLabel("web-1"), simba.WithLease(time.Hour)), s.link(0).open(t, simba.WithLease(time.Hour))
		completed := time.Now()
		wantKept(t, a, "k", true)
		time.Sleep(keep - time.Nanosecond)
		if r := wantKept(t, b, "k", false); r.By != "web-1" || !r.At.Equal(completed) {
			t.Errorf("the record is %+v, want web-1 and %v", r, completed)
		}
		wantOnce(t, b, "k", false)
		time.Sleep(time.Nanosecond)
		wantKept(t, b, "k", true)
		wantOnce(t, a, "plain", true)
		wantKept(t, b, "plain", false)
	})
}

func TestRestartedBatchRepeatsNothingAndLeavesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStore()
		c := s.link(0).open(t, simba.WithLease(time.Hour))
		var keys []string // more than a bucket holds, and more than one sweep removes
		for i := 0; len(keys) < 2500; i++ {
			if key := fmt.Sprint(i); len(keys) > 100 || job.BucketName("job", key) == job.BucketName("job", "0") {
				keys = append(keys, key)
			}
		}
		for _, wantRan := range []bool{true, false} {
			together(len(keys), func(i int) { wantKept(t, c, keys[i], wantRan) })
		}
		time.Sleep(keep + time.Minute + time.Second)
		if n := keptKeys(t, s, keys...); n > 0 {
			t.Errorf("%d records stay a minute after their time", n)
		}
	})
}

func TestShortLivedAndIdleClientsSweep(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStore()
		for _, key := range []string{"first", "second"} {
			c := s.link(time.Millisecond).open(t)
			wantKept(t, c, key, true)
			must(t, c.Close(t.Context()))
			time.Sleep(keep)
		}
		if keptKeys(t, s, "first") > 0 {
			t.Error("a process that has completed one key has not swept")
		}
		idle := s.link(0)
		idle.open(t, simba.WithLease(time.Hour))
		time.Sleep(time.Hour + time.Second)
		if keptKeys(t, s, "second") > 0 || idle.sweeps.Load() != 1 {
			t.Errorf("an idle client has swept %d times in an hour, want once", idle.sweeps.Load())
		}
	})
}

func TestRoundTrips(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const trip = 20 * time.Millisecond
		l := newStore().link(trip)
		c := l.open(t)
		for _, step := range []struct {
			callers, trips int
			ran            bool
			prefix         string
		}{{1, 3, true, "a"}, {1, 1, false, "a"}, {1000, 9, true, "b"}, {1000, 3, false, "b"}} {
			began := time.Now()
			together(step.callers, func(i int) { wantKept(t, c, fmt.Sprint(step.prefix, i), step.ran) })
			if took := time.Since(began); took > time.Duration(step.trips)*trip {
				t.Errorf("%+v took %v", step, took)
			}
		}
	})
}

func TestCallersDoNotDelayTheRecord(t *testing.T) {
	bothKinds(t, func(t *testing.T, basic bool) {
		s := newStore()
		clients := make([]*simba.Client, 20)
		for i := range clients {
			l := s.link(20 * time.Millisecond)
			l.basic = basic
			clients[i] = l.open(t)
		}
		var runs atomic.Int64
		together(1001, func(i int) {
			time.Sleep(time.Duration(min(i, 1)) * time.Second)
			_, err := clients[i%len(clients)].Once(t.Context(), "job", "k", func(context.Context, *simba.Term) error {
				runs.Add(1)
				time.Sleep(2 * time.Second)
				return nil
			})
			if err != nil {
				t.Error(err)
			}
		})
		if runs.Load() != 1 {
			t.Errorf("the work has succeeded %d times", runs.Load())
		}
	})
}

func TestWaitingCallerFollowsAFailureOrGivesUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newStore().link(0).open(t)
		together(3, func(i int) {
			time.Sleep(time.Duration(i) * time.Millisecond)
			ctx, cancel := context.WithTimeout(t.Context(), []time.Duration{time.Hour, time.Millisecond, time.Hour}[i])
			defer cancel()
			defer func() { recover() }()
			ran, err := c.Once(ctx, "job", "k", func(context.Context, *simba.Term) error {
				if time.Sleep(time.Second); i == 0 {
					panic(errBroken)
				}
				return nil
			})
			if ran != (i == 2) || errors.Is(err, context.DeadlineExceeded) != (i == 1) {
				t.Errorf("caller %d: got %t, %v", i, ran, err)
			}
		})
	})
}

func TestKeepNeedsExtendedNotes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newStore().open(t)
		r, err := c.OnceWith(t.Context(), "job", "k", simba.OnceOptions{Keep: keep}, succeed)
		if r.Ran || !errors.Is(err, backend.ErrNoExtendedNotes) {
			t.Errorf("got %+v, %v", r, err)
		}
		for _, o := range []simba.OnceOptions{{Keep: 72}, {Keep: -keep}, {Keep: backend.MaxNoteLifetime + 1}, {Drain: -1}} {
			if r, err := c.OnceWith(t.Context(), "job", "k", o, succeed); r.Ran || err == nil || !strings.Contains(err.Error(), "invalid time") {
				t.Errorf("%+v: got %+v, %v", o, r, err)
			}
		}
	})
}

func TestKeptRecordUnderFaults(t *testing.T) {
	for name, test := range map[string]struct {
		before, after error
		times         int64
		want          error
	}{
		"refused once":    {before: errBroken, times: 1},
		"answer lost":     {after: errBroken, times: 1},
		"refused forever": {before: errBroken, times: 1 << 30, want: simba.ErrUnknownOutcome},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := newStore().link(time.Millisecond)
				var writes atomic.Int64
				l.intercept = func(x backend.NoteExchange) (before, after error) {
					if len(x.Writes) > 0 && writes.Add(1) <= test.times {
						return test.before, test.after
					}
					return nil, nil
				}
				c := l.open(t)
				other := lock(t, c, "other")
				released := make(chan time.Duration, 1)
				r, err := c.OnceWith(t.Context(), "job", "k", simba.OnceOptions{Keep: keep}, func(context.Context, *simba.Term) error {
					go func() {
						began := time.Now()
						other.Release(t.Context())
						released <- time.Since(began)
					}()
					return nil
				})
				if !r.Ran || !errors.Is(err, test.want) {
					t.Errorf("got %+v, %v; want %v", r, err, test.want)
				}
				if took := <-released; took > time.Second {
					t.Errorf("a different release took %v", took)
				}
				wantKept(t, l.store.link(0).open(t), "k", test.want != nil)
			})
		})
	}
}

func TestKeptRecordReplacesTheCheckpoint(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newStore().link(0).open(t)
		for attempt, result := range []error{errBroken, nil} {
			_, err := c.OnceWith(t.Context(), "job", "k", simba.OnceOptions{Keep: keep}, func(ctx context.Context, term *simba.Term) error {
				if got, err := term.LoadCheckpoint(ctx); len(got) != 3*attempt || err != nil {
					t.Errorf("attempt %d loads %q, %v", attempt, got, err)
				}
				return errors.Join(term.SaveCheckpoint(ctx, []byte("one")), term.SaveCheckpoint(ctx, []byte("two")), result)
			})
			if !errors.Is(err, result) {
				t.Fatalf("attempt %d: %v", attempt, err)
			}
		}
		wantKept(t, c, "k", false)
	})
}

func TestFailedRunIsNoUnknownOutcome(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newStore().link(0)
		l.intercept = func(x backend.NoteExchange) (before, after error) {
			if len(x.Writes) > 0 {
				after = errBroken
			}
			return nil, after
		}
		ran, err := l.open(t).Once(t.Context(), "job", "k", func(ctx context.Context, term *simba.Term) error {
			return errors.Join(term.SaveCheckpoint(ctx, []byte("half")), &simba.NameError{})
		})
		if _, as := errors.AsType[*simba.NameError](err); !ran || errors.Is(err, simba.ErrUnknownOutcome) || !errors.Is(err, errBroken) || !as {
			t.Errorf("got %t, %v", ran, err)
		}
	})
}

func TestOnceDrains(t *testing.T) {
	const drain, stopAt = 5 * time.Minute, time.Second
	closeClient := func(_ *store, c *simba.Client, _ func()) { c.Close(context.Background()) }
	for name, test := range map[string]struct {
		stop          func(*store, *simba.Client, func())
		work, timeout time.Duration
		want          time.Duration // until the function ends
	}{
		"finishes after Close":  {closeClient, 4 * time.Minute, time.Hour, 4 * time.Minute},
		"finishes after cancel": {func(_ *store, _ *simba.Client, cancel func()) { cancel() }, 4 * time.Minute, time.Hour, 4 * time.Minute},
		"takes too long":        {closeClient, time.Hour, 2 * time.Hour, stopAt + drain},
		"has a deadline":        {closeClient, time.Hour, time.Minute, time.Minute},
		"loses its term":        {func(s *store, _ *simba.Client, cancel func()) { cancel(); s.Remove(job.KeyName("job", "k")) }, time.Hour, time.Hour, 5 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newStore()
				c := s.link(0).open(t)
				ctx, cancel := context.WithTimeout(t.Context(), test.timeout)
				defer cancel()
				time.AfterFunc(stopAt, func() { test.stop(s, c, cancel) })
				began := time.Now()
				_, err := c.OnceWith(ctx, "job", "k", simba.OnceOptions{Keep: keep, Drain: drain}, func(ctx context.Context, _ *simba.Term) error {
					select {
					case <-time.After(test.work):
						return nil
					case <-ctx.Done():
						return ctx.Err()
					}
				})
				finishes := test.want == test.work
				if took := time.Since(began); took > test.want || took < test.want-time.Second || (err == nil) != finishes {
					t.Errorf("got %v after %v, want the end after %v", err, took, test.want)
				}
				wantKept(t, s.link(0).open(t), "k", !finishes)
			})
		})
	}
}

func TestCallerThatGivesUpLearnsTheHolder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStore()
		lock(t, s.link(0).open(t, simba.WithLabel("web-1")), job.KeyName("job", "k"))
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, err := s.link(0).open(t).Once(ctx, "job", "k", succeed)
		if held, ok := errors.AsType[*simba.HeldError](err); !ok || held.Holder.Label != "web-1" {
			t.Errorf("got %v", err)
		}
	})
}

// BenchmarkKeptKeys measures the client's work for a new key, with 32 callers.
func BenchmarkKeptKeys(b *testing.B) {
	c, err := simba.Open(b.Context(), memory.New())
	must(b, err)
	defer c.Close(b.Context())
	b.ReportAllocs()
	var keys atomic.Int64
	together(32, func(int) {
		for key := keys.Add(1); key <= int64(b.N); key = keys.Add(1) {
			wantKept(b, c, strconv.FormatInt(key, 10), true)
		}
	})
}
