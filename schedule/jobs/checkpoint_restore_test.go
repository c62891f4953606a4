package jobs_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend/memory"
	"github.com/simba-go/simba/internal/testkit/teststore"
	"github.com/simba-go/simba/internal/testkit/testtier"
	"github.com/simba-go/simba/schedule/jobs"
	"github.com/simba-go/simba/simbatest"
)

// A rewoundGroup has tasks that append a dot to their checkpoints when they stop. Its store is 20 ms
// away from the operator.
type rewoundGroup struct {
	*jobs.Operator
	t       *testing.T
	members []*simbatest.Process
	list    []jobs.Checkpoint // to restore
	running sync.Map          // the checkpoint that each running task has loaded, by its name
	refuse  func(*teststore.Call) error
}

func newRewoundGroup(t *testing.T, members, partitions int, opts ...simba.ShareOption) *rewoundGroup {
	clock, silent := actor.NewGoClock(), simba.WithLogger(slog.New(slog.DiscardHandler))
	store := memory.New(memory.WithClock(clock))
	cluster := simbatest.NewCluster(t, store)
	g := &rewoundGroup{t: t, refuse: func(*teststore.Call) error { return nil }}
	g.Operator = jobs.New(teststore.Intercept(store, teststore.Before(func(_ context.Context, c *teststore.Call) error {
		time.Sleep(20 * time.Millisecond)
		return g.refuse(c)
	})), silent, simba.WithClock(clock))
	for i := range members {
		g.members = append(g.members, cluster.Start(fmt.Sprint(i), silent))
		must(g.members[i].Share("orders", partitions, g.consume, opts...))
	}
	for i := range partitions {
		g.list = append(g.list, jobs.Checkpoint{Name: fmt.Sprint("orders:", i), Value: fmt.Append(nil, "offset ", i)})
	}
	time.Sleep(31 * time.Second)
	return g
}

func (g *rewoundGroup) consume(ctx context.Context, _ int, t *simba.Term) error {
	loaded, err := t.LoadCheckpoint(ctx)
	if err != nil {
		return err
	}
	g.running.Store(t.Name(), string(loaded))
	defer g.running.CompareAndDelete(t.Name(), string(loaded))
	<-ctx.Done()
	return errors.Join(ctx.Err(), t.SaveCheckpoint(ctx, append(loaded, '.')))
}

// restore checks that each partition is reported once, and then runs from its new value unless it
// has failed. It returns the number of those failures.
func (g *rewoundGroup) restore(ctx context.Context, within time.Duration) (failed int, err error) {
	g.t.Helper()
	results, began := map[string][]error{}, time.Now()
	err = g.RestoreCheckpoints(ctx, g.list, func(name string, err error) { results[name] = append(results[name], err) })
	if took := time.Since(began); took > within {
		g.t.Errorf("the call took %v, want at most %v", took, within)
	}
	time.Sleep(12 * time.Second)
	for _, c := range g.list {
		loaded, runs := g.running.Load(c.Name)
		if len(results[c.Name]) != 1 || !runs {
			g.t.Fatalf("%s has the results %v, and runs: %t", c.Name, results[c.Name], runs)
		}
		want := string(c.Value)
		if results[c.Name][0] != nil {
			failed, want = failed+1, ""
		}
		if strings.TrimRight(loaded.(string), ".") != want {
			g.t.Errorf("%s runs from %q, want %q", c.Name, loaded, want)
		}
	}
	return failed, err
}

func TestRestoreAsksAllOwnersTogether(t *testing.T) {
	testtier.NoRace(t)
	for name, c := range map[string]struct {
		members, partitions int
		option              simba.ShareOption
		within              time.Duration
	}{
		"one member":     {1, 64, simba.CrashBackoff(), 8 * time.Second},
		"twelve members": {12, 64, simba.CrashBackoff(), 8 * time.Second},
		"two batches":    {2, 1001, simba.OnReturn(simba.Restart), 16 * time.Second},
		"schedules":      {3, 8, simba.OnSchedule(simba.Rate(time.Hour), simba.Retry(3, time.Second), simba.Drain(0)), 8 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g := newRewoundGroup(t, c.members, c.partitions, c.option)
				if _, err := g.restore(t.Context(), c.within); err != nil {
					t.Fatal(err)
				}
				for i, got := range must(g.ListCheckpoints(t.Context(), "orders")) {
					if want := g.list[i]; got.Name != want.Name || strings.TrimRight(string(got.Value), ".") != string(want.Value) {
						t.Errorf("the list has %q, want %q", got, want)
					}
				}
			})
		})
	}
}

func TestRestoreOutlastsADeadOwner(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRewoundGroup(t, 3, 12)
		g.members[0].Crash()
		if _, err := g.restore(t.Context(), 20*time.Second); err != nil {
			t.Error(err)
		}
	})
}

func TestCancelledRestoreWithdrawsItsRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRewoundGroup(t, 1, 12)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if failed, err := g.restore(ctx, 2*time.Second); failed != 12 || !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("got %d failures and the error %v", failed, err)
		}
	})
}

func TestRestoreReportsRefusedSaves(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRewoundGroup(t, 3, 12)
		g.refuse = func(c *teststore.Call) error {
			if strings.Contains(fmt.Sprint(c.Note, c.Writes), "checkpoint ") {
				return errors.New("the store is full")
			}
			return nil
		}
		if failed, err := g.restore(t.Context(), 8*time.Second); failed != 12 || !errors.Is(err, simba.ErrUnknownOutcome) {
			t.Errorf("got %d failures and the error %v", failed, err)
		}
	})
}
