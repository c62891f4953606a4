package api_test

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend/memory"
	"github.com/simba-go/simba/internal/testkit/teststore"
	"github.com/simba-go/simba/simbatest"
)

// refusedClient has some work of each kind, and a store that can refuse connections.
type refusedClient struct {
	*simba.Client
	restart   teststore.Restart
	lock      *simba.Lock
	permit    *simba.Permit
	unordered *simba.Permit
	election  *simba.Election
	schedule  *simba.Schedule
	set       *simba.ScheduleSet
	group     *simba.Group
}

func newRefusedClient(t *testing.T) *refusedClient {
	c := &refusedClient{}
	store := c.restart.Around(memory.New(memory.WithClock(actor.NewGoClock())))
	c.Client = simbatest.NewCluster(t, store).Start("a", simba.WithLogger(slog.New(slog.DiscardHandler))).Client
	wait := func(ctx context.Context, _ *simba.Term) error {
		<-ctx.Done()
		return ctx.Err()
	}
	daily := simba.Cron("0 3 * * *", "UTC")
	var errs [8]error
	c.lock, errs[0] = c.Lock(t.Context(), "held")
	c.permit, errs[1] = c.Semaphore("used", 2).Acquire(t.Context())
	c.election, errs[2] = c.Run("task", wait)
	c.schedule, errs[3] = c.Schedule("job", daily, wait, simba.Reliable())
	c.set, errs[4] = c.ScheduleSet("set")
	errs[5] = c.set.Update([]simba.ScheduleEntry{{Name: "entry", When: daily, Func: wait}})
	c.group, errs[6] = c.Share("group", 1, func(ctx context.Context, _ int, t *simba.Term) error { return wait(ctx, t) })
	c.unordered, errs[7] = c.Semaphore("unordered", 2).Unordered().Acquire(t.Context())
	if err := errors.Join(errs[:]...); err != nil {
		t.Fatal(err)
	}
	time.Sleep(19 * time.Second) // the outage includes a renewal
	return c
}

// calls returns each call that needs the store.
func (c *refusedClient) calls(ctx context.Context) map[string]func() error {
	errOf := func(_ any, err error) error { return err }
	work := func(context.Context, *simba.Term) error { return nil }
	restart := func(context.Context, *simba.Term) error {
		c.restart.Begin(2 * time.Second)
		return nil
	}
	kept := simba.OnceOptions{Keep: time.Hour}
	return map[string]func() error{
		"Close":                 func() error { return c.Close(ctx) },
		"Lead":                  func() error { return c.Lead(ctx, "new", restart) },
		"Lock":                  func() error { return errOf(c.Lock(ctx, "new")) },
		"LockAll":               func() error { return errOf(c.LockAll(ctx, "new", "other")) },
		"WithLock":              func() error { return c.WithLock(ctx, "new", restart) },
		"TryLock":               func() error { return errOf(c.TryLock(ctx, "new")) },
		"Release":               func() error { return c.lock.Release(ctx) },
		"Holders":               func() error { return errOf(c.Holders(ctx, "held")) },
		"Once":                  func() error { return errOf(c.Once(ctx, "new", "key", restart)) },
		"OnceWith":              func() error { return errOf(c.OnceWith(ctx, "new", "key", kept, restart)) },
		"Acquire":               func() error { return errOf(c.Semaphore("new", 2).Acquire(ctx)) },
		"Acquire again":         func() error { return errOf(c.Semaphore("used", 2).Acquire(ctx)) },
		"TryAcquire":            func() error { return errOf(c.Semaphore("new", 2).TryAcquire(ctx)) },
		"Release of a permit":   func() error { return c.permit.Release(ctx) },
		"WithLock of an RWLock": func() error { return c.RWLock("new").WithLock(ctx, work) },
		"TryLock of an RWLock":  func() error { return errOf(c.RWLock("new").TryLock(ctx)) },
		"WithRLock":             func() error { return c.RWLock("new").WithRLock(ctx, work) },
		"TryRLock":              func() error { return errOf(c.RWLock("new").TryRLock(ctx)) },
		"Stop":                  func() error { return c.election.Stop(ctx) },
		"Stop of a job":         func() error { return c.schedule.Stop(ctx) },
		"Stop of a set":         func() error { return c.set.Stop(ctx) },
		"StepDown":              func() error { return c.election.StepDown(ctx, 0) },
		"StepDown of a job":     func() error { return c.schedule.StepDown(ctx, 0) },
		"StepDown in a group":   func() error { return c.group.StepDown(ctx, 0, 0) },
		"Leave":                 func() error { return c.group.Leave(ctx) },

		"Acquire unordered":    func() error { return errOf(c.Semaphore("new", 2).Unordered().Acquire(ctx)) },
		"TryAcquire unordered": func() error { return errOf(c.Semaphore("new", 2).Unordered().TryAcquire(ctx)) },
		"Release unordered":    func() error { return c.unordered.Release(ctx) },

		"LoadCheckpoint":          func() error { return errOf(c.lock.LoadCheckpoint(ctx)) },
		"LoadCheckpoint of a job": func() error { return errOf(c.schedule.Term().LoadCheckpoint(ctx)) },
		"SaveCheckpoint":          func() error { return c.lock.SaveCheckpoint(ctx, []byte("1")) },
		"SaveCheckpoint of a job": func() error { return c.schedule.Term().SaveCheckpoint(ctx, []byte("1")) },
		"Observe": func() error {
			for _, err := range c.Observe(ctx, "held") {
				return err
			}
			return errors.New("no holder")
		},
	}
}

func TestCallsWaitForARestartUnlessTheManualNamesThem(t *testing.T) {
	page, err := os.ReadFile("../../docs/how-it-works.md")
	if err != nil {
		t.Fatal(err)
	}
	_, failing, _ := strings.Cut(string(page), "These calls fail instead")
	failing, _, _ = strings.Cut(failing, "\n")
	for name := range new(refusedClient).calls(t.Context()) {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newRefusedClient(t)
				c.restart.Begin(2 * time.Second)
				err := c.calls(t.Context())[name]()
				method, _, _ := strings.Cut(name, " ")
				if isNamed := strings.Contains(failing, "`"+method+"`"); isNamed != (err != nil) {
					t.Errorf("got the error %v, and the page names these calls%s", err, failing)
				}
			})
		})
	}
}

func TestSavesWaitOnceInEachOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newRefusedClient(t)
		time.Sleep(1100 * time.Millisecond)
		for range 2 {
			c.restart.Begin(5500 * time.Millisecond)
			began := time.Now()
			for range 20 {
				if err := c.lock.SaveCheckpoint(t.Context(), []byte("1")); !errors.Is(err, simba.ErrUnknownOutcome) {
					t.Fatalf("got %v, want an unknown outcome", err)
				}
			}
			if took := time.Since(began); took < 5*time.Second || took > 5200*time.Millisecond {
				t.Errorf("the saves took %v, want one renew interval", took)
			}
			time.Sleep(time.Minute)
			for c.lock.Remaining() < 14*time.Second {
				time.Sleep(100 * time.Millisecond)
			}
		}
	})
}

func TestDeadlineEndsASaveThatWaitsForARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newRefusedClient(t)
		c.restart.Begin(2 * time.Second)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		began := time.Now()
		err := c.lock.SaveCheckpoint(ctx, []byte("first"))
		if took := time.Since(began); !errors.Is(err, simba.ErrUnknownOutcome) || took > time.Second {
			t.Errorf("got %v after %v, want an unknown outcome within 1s", err, took)
		}
		if err := c.lock.SaveCheckpoint(t.Context(), []byte("second")); err != nil {
			t.Fatal(err)
		}
		time.Sleep(10 * time.Second)
		if got, err := c.lock.LoadCheckpoint(t.Context()); string(got) != "second" {
			t.Errorf("loaded %q and the error %v, want the last save", got, err)
		}
	})
}

func TestLoopThatIgnoresFailedSavesKeepsItsPace(t *testing.T) {
	for name, tt := range map[string]struct{ deadline, watchdog, want time.Duration }{
		"deadline": {deadline: 20 * time.Millisecond, want: 100 * time.Millisecond},
		"watchdog": {deadline: time.Minute, watchdog: 2 * time.Second, want: 1100 * time.Millisecond},
	} {
		synctest.Test(t, func(t *testing.T) {
			c := newRefusedClient(t)
			c.restart.Begin(3 * time.Second)
			began := time.Now()
			for range 20 {
				c.lock.Watchdog(tt.watchdog)
				ctx, cancel := context.WithTimeout(t.Context(), tt.deadline)
				_ = c.lock.SaveCheckpoint(ctx, []byte("1"))
				cancel()
			}
			c.lock.Watchdog(0)
			if took, err := time.Since(began), c.lock.Context().Err(); took > tt.want || err != nil {
				t.Errorf("%s: the loop took %v, want at most %v; its context has the error %v", name, took, tt.want, err)
			}
		})
	}
}

func TestSavesLeaveTheTimeOfCloseToTheCleanup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newRefusedClient(t)
		saved := make(chan time.Time, 1)
		_, err := c.Run("relay", func(ctx context.Context, t *simba.Term) error {
			c.restart.Begin(time.Minute)
			err := t.SaveCheckpoint(ctx, []byte("before Close"))
			<-ctx.Done()
			err = errors.Join(err, t.SaveCheckpoint(ctx, []byte("last")))
			saved <- time.Now()
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		began := time.Now()
		_ = c.Close(t.Context()) // the store is down
		if took := (<-saved).Sub(began); took > 300*time.Millisecond {
			t.Errorf("the saves ended %v after Close began", took)
		}
	})
}

func TestSavesLeaveTheTimeOfAHandoverToTheCleanup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newRefusedClient(t)
		saved := make(chan time.Time, 1)
		relay, err := c.Run("relay", func(ctx context.Context, t *simba.Term) error {
			c.restart.Begin(3 * time.Second)
			err := t.SaveCheckpoint(ctx, []byte("before Stop"))
			err = errors.Join(err, t.SaveCheckpoint(ctx, []byte("last")))
			saved <- time.Now()
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		began := time.Now()
		if err := relay.Stop(t.Context()); err != nil {
			t.Error(err)
		}
		if took := (<-saved).Sub(began); took > 300*time.Millisecond {
			t.Errorf("the saves ended %v after Stop began", took)
		}
	})
}

func TestIgnoredSavesLeaveHalfOfATimeoutToTheWork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newRefusedClient(t)
		c.restart.Begin(4 * time.Second)
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		for range 20 {
			_ = c.lock.SaveCheckpoint(ctx, []byte("1"))
			time.Sleep(100 * time.Millisecond)
		}
		if ctx.Err() != nil {
			t.Error("work of 2s has exceeded its timeout of 5s")
		}
	})
}
