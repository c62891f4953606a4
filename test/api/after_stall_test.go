package api_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend/memory"
	"github.com/simba-go/simba/observe"
)

// closeAfterSignal returns how long Close takes with a cancelled context, and its result.
func closeAfterSignal(c *simba.Client) (time.Duration, error) {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	began := time.Now()
	err := c.Close(ctx)
	return time.Since(began), err
}

// startBesideADrain starts work in a process that also has an idle schedule with a long Drain.
func (s *stallTest) startBesideADrain(start startWork, work simba.TaskFunc) *simba.Client {
	p := s.start("a")
	must(p.Schedule("idle", simba.Cron("@never", "UTC"), obeyStall, simba.Drain(time.Hour)))
	start(s.Context(), p.Client, s.work(p, work))
	s.call(0)
	return p.Client
}

func TestCloseGivesUpOnStalledWork(t *testing.T) {
	forEachKindOfWork(t, func(s *stallTest, start startWork) {
		c := s.startBesideADrain(start, s.hang)
		time.Sleep(movesWithin)
		hasFunction := len(c.Snapshot().Hung) > 0
		took, err := closeAfterSignal(c)
		if took > simba.DefaultLease+time.Second || hasFunction && (took < simba.DefaultLease || !errors.Is(err, context.Canceled)) {
			s.Errorf("Close has returned %v after %v", err, took)
		}
	})
}

func TestCloseGivesUpOnARunThatStallsInItsDrain(t *testing.T) {
	testStall(t, func(s *stallTest) {
		c := s.startBesideADrain(kindsOfWork()["schedule"], s.hang)
		if took, _ := closeAfterSignal(c); took > movesWithin || s.call(0).term.Valid() {
			s.Errorf("Close has taken %v, and the term has %v left", took, s.call(0).term.Remaining())
		}
	})
}

func TestCloseWaitsForOtherWorkBesideAStall(t *testing.T) {
	forEachKindOfWork(t, func(s *stallTest, start startWork) {
		if strings.HasSuffix(s.Name(), "/Lock") || strings.Contains(s.Name(), "worker") {
			return // the client knows of no function
		}
		const slow = 8 * time.Minute
		c := s.startBesideADrain(start, func(context.Context, *simba.Term) error {
			time.Sleep(slow)
			return nil
		})
		must(c.Run("stalls", s.hang))
		time.Sleep(movesWithin)
		closeAfterSignal(c)
		if after := time.Since(s.call(0).at) - slow; after < 0 || after > 2*simba.DefaultLease {
			s.Errorf("Close has returned %v after the slow work", after)
		}
	})
}

func TestCloseWithoutASignalWaitsForStalledWork(t *testing.T) {
	testStall(t, func(s *stallTest) {
		c := s.startBesideADrain(kindsOfWork()["schedule"], s.hang)
		time.AfterFunc(5*time.Minute, func() { close(s.wake) })
		ctx, cancel := context.WithTimeout(s.Context(), time.Hour)
		defer cancel()
		if err := c.Close(ctx); err != nil {
			s.Error(err)
		}
	})
}

func TestStalledRunIsNotBlamedForLaterRuns(t *testing.T) {
	testStall(t, func(s *stallTest) {
		s.startAll(kindsOfWork()["schedule"], s.hang)
		time.Sleep(30 * time.Minute)
		lastErr := s.call(0).process.Snapshot().Schedules[0].LastErr
		if overdue := eventsOf[observe.RunOverdue](s.events); len(overdue) > 0 || !strings.Contains(lastErr.Error(), "stalled") {
			s.Errorf("after %d runs, the events are %v, and the error is %q", s.callCount(), overdue, lastErr)
		}
	})
}

func blockAtDepth(depth int, wake chan struct{}) {
	if depth > 0 {
		blockAtDepth(depth-1, wake)
	}
	<-wake
}

// stackOfWorkers returns the stack in the event about a task that waits for its workers.
func stackOfWorkers(s *stallTest, start func(*sync.WaitGroup)) string {
	must(s.start("a").Run("job", func(_ context.Context, t *simba.Term) error {
		t.Watchdog(watchdogLimit)
		var workers sync.WaitGroup
		start(&workers)
		workers.Wait()
		return nil
	}))
	time.Sleep(movesWithin)
	return eventsOf[observe.WorkStalled](s.events)[0].Stack
}

func TestStackShowsTheWorkerThatHangs(t *testing.T) {
	testStall(t, func(s *stallTest) {
		go blockAtDepth(0, s.wake) // is no worker
		stack := stackOfWorkers(s, func(workers *sync.WaitGroup) {
			for range 1000 {
				workers.Go(func() { <-s.wake })
			}
			workers.Go(func() {
				workers.Go(func() { blockInADeadlock(s.wake) })
				<-s.wake
			})
		})
		if !strings.Contains(stack, "blockInADeadlock") || strings.Contains(stack, "blockAtDepth") || strings.Count(stack, "created by") != 4 {
			s.Errorf("want the task, and one of each of its three kinds of workers:\n%s", stack)
		}
	})
}

func TestStackOfWorkersHasALimit(t *testing.T) {
	testStall(t, func(s *stallTest) {
		stack := stackOfWorkers(s, func(workers *sync.WaitGroup) {
			for depth := range 90 {
				workers.Go(func() { blockAtDepth(depth, s.wake) })
			}
		})
		if len(stack) > 32<<10+100 || !strings.Contains(stack, "blockAtDepth") || !strings.Contains(stack, "further goroutines") {
			s.Errorf("the stack has %d bytes:\n%s", len(stack), stack)
		}
	})
}

func TestManyStallsGiveUpOnlyTheirOwnLocks(t *testing.T) {
	testStall(t, func(s *stallTest) {
		c := s.start("a").Client
		var inner []*simba.Lock
		for i := range 200 {
			outer := must(c.Lock(s.Context(), fmt.Sprint("outer", i)))
			inner = append(inner, must(c.Lock(outer.Context(), fmt.Sprint("inner", i))))
			outer.Watchdog(time.Duration(i%2) * watchdogLimit)
		}
		time.Sleep(movesWithin)
		s.wantStalls(100)
		for i, l := range inner {
			if l.Valid() != (i%2 == 0) {
				s.Errorf("%s is valid: %v", l.Name(), l.Valid())
			}
		}
	})
}

// BenchmarkManyStalls compares 10,000 stalls at the same time with 1,000.
func BenchmarkManyStalls(b *testing.B) {
	for _, kind := range []string{"WithLock", "task"} {
		b.Run(kind, func(b *testing.B) {
			var few, many time.Duration
			for b.Loop() {
				few += timeStalls(b, kind, 1000)
				many += timeStalls(b, kind, 10_000)
			}
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(many.Seconds()/float64(b.N), "s/10000")
			b.ReportMetric(float64(many)/float64(few), "ratio")
		})
	}
}

// timeStalls returns the time until n functions with an expired watchdog are all cancelled.
func timeStalls(b *testing.B, kind string, n int) time.Duration {
	c := must(simba.Open(b.Context(), memory.New(), simba.WithLease(time.Hour), simba.WithLogger(slog.New(slog.DiscardHandler))))
	defer c.Close(context.Background())
	var running, cancelled sync.WaitGroup
	running.Add(n)
	cancelled.Add(n)
	stall, end := make(chan struct{}), make(chan struct{})
	defer close(end)
	work := func(ctx context.Context, t *simba.Term) error {
		t.Watchdog(time.Hour)
		running.Done()
		<-stall
		t.Watchdog(time.Nanosecond)
		<-ctx.Done()
		cancelled.Done()
		<-end
		return ctx.Err()
	}
	for i := range n {
		if name := fmt.Sprint("job", i); kind == "task" {
			must(c.Run(name, work, simba.OnFailure(simba.Stop)))
		} else {
			go c.WithLock(b.Context(), name, work)
		}
	}
	running.Wait()
	began := time.Now()
	close(stall)
	cancelled.Wait()
	return time.Since(began)
}
