package api_test

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend/memory"
	"github.com/simba-go/simba/internal/testkit/ratio"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/schedule/jobs"
	"github.com/simba-go/simba/simbatest"
)

const (
	watchdogLimit = time.Minute
	// movesWithin is how soon stalled work must continue, apart from a back-off.
	movesWithin = watchdogLimit + 2*simba.DefaultLease
)

// stallTest has replicas that run the same work, whose first call hangs.
type stallTest struct {
	*testing.T
	store   *memory.Store
	cluster *simbatest.Cluster
	log     logBuffer
	events  *eventLog
	wake    chan struct{} // ends the hang

	mu    sync.Mutex
	calls []workCall
}

// workCall is the start of a call of the work.
type workCall struct {
	process *simbatest.Process
	ctx     context.Context
	term    *simba.Term
	at      time.Time
}

func testStall(t *testing.T, test func(s *stallTest)) {
	synctest.Test(t, func(t *testing.T) {
		s := &stallTest{T: t, store: memory.New(memory.WithClock(actor.NewGoClock())), wake: make(chan struct{}), events: &eventLog{wait: synctest.Wait}}
		s.cluster = simbatest.NewCluster(t, s.store)
		defer s.wakeUp()
		test(s)
	})
}

func (s *stallTest) start(name string) *simbatest.Process {
	log := slog.New(slog.NewTextHandler(&s.log, &slog.HandlerOptions{Level: slog.LevelError}))
	return s.cluster.Start(name, simba.WithLogger(log), simba.WithEvents(s.events.add))
}

// startAll starts work on three replicas, the first one first.
func (s *stallTest) startAll(start startWork, first simba.TaskFunc) {
	for _, name := range []string{"a", "b", "c"} {
		p := s.start(name)
		start(s.Context(), p.Client, s.work(p, first))
		time.Sleep(time.Second)
	}
}

// work returns a function that calls first in the first call of any process, and otherwise succeeds.
func (s *stallTest) work(p *simbatest.Process, first simba.TaskFunc) simba.TaskFunc {
	return func(ctx context.Context, t *simba.Term) error {
		s.mu.Lock()
		for _, earlier := range s.calls {
			if earlier.term != t && earlier.term.Valid() && earlier.term.Name() == t.Name() {
				s.Errorf("the terms %d and %d are both valid", earlier.term.Token(), t.Token())
			}
		}
		s.calls = append(s.calls, workCall{p, ctx, t, time.Now()})
		isFirst := len(s.calls) == 1
		s.mu.Unlock()
		if isFirst {
			return first(ctx, t)
		}
		return nil
	}
}

func (s *stallTest) hang(_ context.Context, t *simba.Term) error {
	t.Watchdog(watchdogLimit)
	blockInADeadlock(s.wake)
	return nil
}

func blockInADeadlock(wake chan struct{}) { <-wake }

func obeyStall(ctx context.Context, t *simba.Term) error {
	t.Watchdog(watchdogLimit)
	<-ctx.Done()
	return ctx.Err()
}

func (s *stallTest) wakeUp() {
	select {
	case <-s.wake:
	default:
		close(s.wake)
	}
	synctest.Wait()
}

func (s *stallTest) callCount() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.calls)
}

// call waits for the call with this index.
func (s *stallTest) call(i int) workCall {
	s.Helper()
	for began := time.Now(); s.callCount() <= i; time.Sleep(time.Second) {
		if time.Since(began) > 15*time.Minute {
			s.Fatalf("call %d of the work has not begun\n%s", i+1, s.log.String())
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.calls[i]
}

// wantMoved checks that a different process continues the work in time.
func (s *stallTest) wantMoved() {
	s.Helper()
	first, second := s.call(0), s.call(1)
	if took := second.at.Sub(first.at); took < watchdogLimit || took > movesWithin || second.process == first.process {
		s.Errorf("the work has moved from %s to %s after %v", first.process.Name(), second.process.Name(), took)
	}
}

func (s *stallTest) wantStalls(n int) {
	s.Helper()
	synctest.Wait()
	if got := eventsOf[observe.WorkStalled](s.events); len(got) != n {
		s.Errorf("%d stalls were reported, want %d", len(got), n)
	}
}

func (s *stallTest) job(name string) jobs.Job {
	return must(jobs.Lookup(s.Context(), s.call(0).process.Client, name))[0]
}

func advanceTo(at time.Time) {
	time.Sleep(time.Until(at))
	synctest.Wait()
}

type startWork func(ctx context.Context, c *simba.Client, work simba.TaskFunc)

var (
	everyFiveMinutes = simba.Cron("*/5 * * * *", "UTC")
	readmeOptions    = []simba.ScheduleOption{simba.Retry(5, time.Second), simba.RunTimeout(10 * time.Minute), simba.Drain(10 * time.Minute)}
)

func startTask(opts ...simba.RunOption) startWork {
	return func(_ context.Context, c *simba.Client, work simba.TaskFunc) { must(c.Run("job", work, opts...)) }
}

func startSchedule(when simba.When, opts ...simba.ScheduleOption) startWork {
	return func(_ context.Context, c *simba.Client, work simba.TaskFunc) {
		must(c.Schedule("job", when, work, opts...))
	}
}

// startPartition runs the work in the first of six partitions.
func startPartition(opts ...simba.ShareOption) startWork {
	return func(_ context.Context, c *simba.Client, work simba.TaskFunc) {
		must(c.Share("job", 6, func(ctx context.Context, p int, t *simba.Term) error {
			if p != 0 {
				return nil
			}
			if now := time.Now().UTC(); now.Hour()+now.Minute() == 0 { // until the members have settled
				select {
				case <-time.After(time.Minute):
				case <-ctx.Done():
					return ctx.Err()
				}
			}
			return work(ctx, t)
		}, opts...))
	}
}

// startCall makes one call, on a new goroutine.
func startCall(call func(context.Context, *simba.Client, simba.TaskFunc) error) startWork {
	return func(ctx context.Context, c *simba.Client, work simba.TaskFunc) { go call(ctx, c, work) }
}

// callsWithAFunction run a function on the caller's goroutine, or wait for it.
var callsWithAFunction = map[string]func(context.Context, *simba.Client, simba.TaskFunc) error{
	"Lead": func(ctx context.Context, c *simba.Client, work simba.TaskFunc) error { return c.Lead(ctx, "job", work) },
	"WithLock": func(ctx context.Context, c *simba.Client, work simba.TaskFunc) error {
		return c.WithLock(ctx, "job", work)
	},
	"write lock": func(ctx context.Context, c *simba.Client, work simba.TaskFunc) error {
		return c.RWLock("job").WithLock(ctx, work)
	},
	"permit": func(ctx context.Context, c *simba.Client, work simba.TaskFunc) error {
		return c.Semaphore("job", 1).WithPermit(ctx, func(ctx context.Context, _ int, t *simba.Term) error { return work(ctx, t) })
	},
	"unordered permit": func(ctx context.Context, c *simba.Client, work simba.TaskFunc) error {
		return c.Semaphore("job", 1).Unordered().WithPermit(ctx, func(ctx context.Context, _ int, t *simba.Term) error { return work(ctx, t) })
	},
	"Once": func(ctx context.Context, c *simba.Client, work simba.TaskFunc) error {
		return errorOnly(c.Once(ctx, "job", "key", work))
	},
	"Once with Keep and Drain": func(ctx context.Context, c *simba.Client, work simba.TaskFunc) error {
		return errorOnly(c.OnceWith(ctx, "job", "key", simba.OnceOptions{Keep: time.Hour, Drain: time.Hour}, work))
	},
}

// withPlainLock runs work under a lock that it releases itself.
func withPlainLock(ctx context.Context, c *simba.Client, work simba.TaskFunc) error {
	l, err := c.Lock(ctx, "job")
	if err != nil {
		return err
	}
	defer l.Release(ctx)
	return work(l.Context(), l.Term)
}

func kindsOfWork() map[string]startWork {
	kinds := map[string]startWork{
		"task":                startTask(),
		"task with Hold":      startTask(simba.OnFailure(simba.Hold)),
		"task with Restart":   startTask(simba.OnFailure(simba.Restart)),
		"partition":           startPartition(),
		"partition with Hold": startPartition(simba.OnFailure(simba.Hold)),
		"scheduled partition": startPartition(simba.OnSchedule(everyFiveMinutes, readmeOptions...)),
		"schedule":            startSchedule(everyFiveMinutes, readmeOptions...),
		"LimitRuns":           startSchedule(everyFiveMinutes, simba.Retry(2, time.Second), simba.LimitRuns("limit", 1)),
		"Every":               startSchedule(simba.Every(time.Hour)),
		"Lock":                startCall(withPlainLock),
		"set": func(_ context.Context, c *simba.Client, work simba.TaskFunc) {
			entry := simba.ScheduleEntry{Name: "x", When: everyFiveMinutes, Options: readmeOptions, Func: work}
			must(0, must(c.ScheduleSet("job")).Update([]simba.ScheduleEntry{entry}))
		},
		"OnElected": func(_ context.Context, c *simba.Client, work simba.TaskFunc) {
			must(c.Elect("job", simba.Listener{OnElected: func(ctx context.Context, t *simba.Term) { work(ctx, t) }}))
		},
		"worker of OnElected": func(_ context.Context, c *simba.Client, work simba.TaskFunc) {
			must(c.Elect("job", simba.Listener{OnElected: func(ctx context.Context, t *simba.Term) {
				time.AfterFunc(time.Second, func() { work(ctx, t) })
			}}))
		},
	}
	for name, call := range callsWithAFunction {
		kinds[name] = startCall(call)
	}
	return kinds
}

func forEachKindOfWork(t *testing.T, test func(s *stallTest, start startWork)) {
	for name, start := range kindsOfWork() {
		t.Run(name, func(t *testing.T) { testStall(t, func(s *stallTest) { test(s, start) }) })
	}
}

func TestHungWorkMoves(t *testing.T) {
	forEachKindOfWork(t, func(s *stallTest, start startWork) {
		s.startAll(start, s.hang)
		first := s.call(0)
		advanceTo(first.at.Add(watchdogLimit - time.Millisecond))
		if first.ctx.Err() != nil {
			s.Fatalf("the work was cancelled early: %v", context.Cause(first.ctx))
		}
		promised := time.Now().Add(first.term.Remaining())
		advanceTo(first.at.Add(watchdogLimit))
		if cause := context.Cause(first.ctx); cause != simba.ErrStalled {
			s.Errorf("the cause is %v", cause)
		}
		advanceTo(promised.Add(-time.Millisecond))
		if !first.term.Valid() {
			s.Error("the term has ended before the time that it had promised")
		}
		s.wantMoved()
		if reason := first.term.Reason(); !reason.Voluntary() {
			s.Errorf("the term has ended with %v", reason)
		}
		s.wantStalls(1)
		if log := s.log.String(); strings.Count(log, "level=ERROR") != 1 || !strings.Contains(log, "blockInADeadlock") || !strings.Contains(log, "name=job") {
			s.Errorf("want one error with the name and the stack:\n%s", log)
		}
	})
}

func TestWorkThatObeysItsWatchdogMovesSoon(t *testing.T) {
	forEachKindOfWork(t, func(s *stallTest, start startWork) {
		s.startAll(start, obeyStall)
		if strings.Contains(s.Name(), "partition") { // its member may run it until it has looked at the group
			advanceTo(s.call(0).at.Add(watchdogLimit + simba.DefaultLease))
			if t := s.call(0).process.Client.Snapshot().Groups[0]; len(t.Owned) != 1 || t.Owned[0] == 0 {
				s.Errorf("the member owns %v, want only its healthy partition", t.Owned)
			}
			return
		}
		s.wantMoved()
	})
}

func TestSingleReplicaTriesAgainAfterAStall(t *testing.T) {
	for _, name := range []string{"task", "task with Hold", "partition", "schedule", "LimitRuns", "Every", "set", "OnElected"} {
		t.Run(name, func(t *testing.T) {
			testStall(t, func(s *stallTest) {
				p := s.start("a")
				kindsOfWork()[name](s.Context(), p.Client, s.work(p, obeyStall))
				if took := s.call(1).at.Sub(s.call(0).at); took > watchdogLimit+5*time.Second {
					s.Errorf("the work has continued after %v", took)
				}
			})
		})
	}
}

func TestHealthyWorkIsNeverStopped(t *testing.T) {
	forEachKindOfWork(t, func(s *stallTest, start startWork) {
		done := make(chan error, 1)
		s.startAll(start, func(ctx context.Context, t *simba.Term) error {
			for range 3 {
				t.Watchdog(watchdogLimit)
				time.Sleep(watchdogLimit - time.Millisecond)
			}
			t.Watchdog(0)
			time.Sleep(2 * watchdogLimit)
			if !strings.Contains(s.Name(), "worker") { // its return is not known
				t.Watchdog(time.Second)
			}
			done <- ctx.Err()
			return nil
		})
		if err := <-done; err != nil {
			s.Errorf("the work was cancelled: %v", err)
		}
		time.Sleep(watchdogLimit)
		s.wantStalls(0)
	})
}

func TestWatchdogCanBeShortenedAndTurnedOnAgain(t *testing.T) {
	testStall(t, func(s *stallTest) {
		l := must(s.start("a").Client.Lock(s.Context(), "job"))
		for _, limit := range []time.Duration{time.Second, -1, time.Hour} {
			l.Watchdog(limit)
			time.Sleep(max(-limit*time.Minute, time.Millisecond))
		}
		began := time.Now()
		l.Watchdog(time.Second)
		<-l.Done()
		if took := time.Since(began); took != time.Second {
			s.Errorf("the work has stalled after %v", took)
		}
		l.Watchdog(time.Hour) // too late
		time.Sleep(simba.DefaultLease)
		if l.Valid() {
			s.Error("the lock is still valid")
		}
	})
}

func TestResultOfStalledCall(t *testing.T) {
	errOwn := errors.New("own")
	for name, call := range callsWithAFunction {
		for _, c := range []struct {
			after        time.Duration
			result, want error
		}{
			{time.Second, nil, nil},
			{time.Second, errOwn, errOwn},
			{time.Second, errOwn, simba.ErrStalled},
			{time.Hour, nil, simba.ErrStalled},
		} {
			t.Run(name, func(t *testing.T) {
				testStall(t, func(s *stallTest) {
					p := s.start("a")
					work := s.work(p, func(ctx context.Context, t *simba.Term) error {
						obeyStall(ctx, t)
						time.Sleep(c.after)
						return c.result
					})
					if err := call(s.Context(), p.Client, work); !errors.Is(err, c.want) {
						s.Errorf("%v after %v has become %v, want %v", c.result, c.after, err, c.want)
					}
					must(0, call(s.Context(), p.Client, work))
					if isComplete := s.callCount() == 1; isComplete != (c.want == nil && strings.HasPrefix(name, "Once")) {
						s.Errorf("the work has run %d times", s.callCount())
					}
				})
			})
		}
	}
}

func TestHungCallDoesNotBlockItsOwnProcess(t *testing.T) {
	for _, name := range []string{"WithLock", "permit", "unordered permit", "Once"} {
		t.Run(name, func(t *testing.T) {
			testStall(t, func(s *stallTest) {
				p := s.start("a")
				go callsWithAFunction[name](s.Context(), p.Client, s.work(p, s.hang))
				s.call(0)
				ctx, cancel := context.WithTimeout(s.Context(), movesWithin)
				defer cancel()
				if err := callsWithAFunction[name](ctx, p.Client, s.work(p, nil)); err != nil || s.callCount() != 2 {
					s.Errorf("the second call has returned %v after %d runs", err, s.callCount())
				}
			})
		})
	}
}

func TestOperatorsSeeAStall(t *testing.T) {
	for kind, name := range map[string]string{
		"task": "job", "partition": "job:0", "schedule": "job", "Every": "job", "set": "job.x", "Once": "job",
	} {
		t.Run(kind, func(t *testing.T) {
			testStall(t, func(s *stallTest) {
				p := s.start("a")
				kindsOfWork()[kind](s.Context(), p.Client, s.work(p, s.hang))
				advanceTo(s.call(0).at.Add(movesWithin))
				before := s.job(name)
				if !strings.Contains(before.Error, "stalled") || before.FailedBy != "a" || !before.NeedsAttention() {
					s.Errorf("the job is %+v", before)
				}
			})
		})
	}
}

func TestStallUsesUpOneAttempt(t *testing.T) {
	for _, name := range []string{"hangs", "obeys", "requested run hangs"} {
		t.Run(name, func(t *testing.T) {
			testStall(t, func(s *stallTest) {
				first, when := s.hang, everyFiveMinutes
				if name == "obeys" {
					first = obeyStall
				}
				if name == "requested run hangs" {
					when = simba.Cron("@never", "UTC")
				}
				s.startAll(startSchedule(when, simba.Retry(2, time.Second)), first)
				if name == "requested run hangs" {
					must(jobs.New(s.store).Run(s.Context(), "job", jobs.RunOptions{}))
				}
				s.wantMoved()
				if was, is := simba.TickOf(s.call(0).ctx), simba.TickOf(s.call(1).ctx); is.Attempt != 2 || !is.Time.Equal(was.Time) {
					s.Errorf("%+v has followed %+v", is, was)
				}
				time.Sleep(time.Second)
				before := s.job("job")
				s.wakeUp()
				time.Sleep(time.Second)
				after := s.job("job")
				if !strings.Contains(after.Error, "stalled") || after.FailedBy != "a" || !after.LastSuccess.Equal(before.LastSuccess) {
					s.Errorf("the job is %+v, and was %+v before the late result", after, before)
				}
				if own := s.call(0).process.Client.Snapshot().Schedules[0]; own.Failed != 1 || !own.LastSuccess.IsZero() {
					s.Errorf("the process that has stalled shows %+v", own)
				}
			})
		})
	}
}

func TestStalledRunThatSucceedsInTimeIsNoFailure(t *testing.T) {
	testStall(t, func(s *stallTest) {
		s.startAll(startSchedule(everyFiveMinutes, readmeOptions...), func(ctx context.Context, t *simba.Term) error {
			obeyStall(ctx, t)
			time.Sleep(time.Second)
			return nil
		})
		advanceTo(s.call(0).at.Add(4 * time.Minute))
		if j := s.job("job"); s.callCount() != 1 || j.LastSuccess.IsZero() || j.Error != "" {
			s.Errorf("after %d runs, the job is %+v", s.callCount(), j)
		}
	})
}

// The successor needs all that the stalled work has taken, even with a context that it has detached.
func TestStalledWorkGivesUpWhatItHasTaken(t *testing.T) {
	testStall(t, func(s *stallTest) {
		var held []*simba.Term
		s.startAll(func(_ context.Context, c *simba.Client, work simba.TaskFunc) {
			must(c.Run("job", func(ctx context.Context, t *simba.Term) error {
				ctx = context.WithoutCancel(ctx)
				locks := must(c.LockAll(ctx, "x", "y"))
				permit := must(c.Semaphore("permits", 1).Acquire(ctx))
				unordered := must(c.Semaphore("unordered", 1).Unordered().Acquire(ctx))
				return c.WithLock(ctx, "z", func(ctx context.Context, z *simba.Term) error {
					return errorOnly(c.OnceWith(ctx, "keys", "k", simba.OnceOptions{Drain: time.Hour}, func(ctx context.Context, key *simba.Term) error {
						if s.callCount() == 0 {
							held = append(locks.Terms(), permit.Term, unordered.Term, z, key)
						}
						key.Watchdog(watchdogLimit + time.Second)
						return work(ctx, t)
					}))
				})
			}))
		}, s.hang)
		first := s.call(0)
		other := must(first.process.Client.Lock(s.Context(), "other"))
		advanceTo(first.at.Add(watchdogLimit + time.Second))
		for _, t := range held {
			if !t.Valid() {
				s.Errorf("%s has not kept its time", t.Name())
			}
		}
		if context.Cause(first.ctx) != simba.ErrStalled || context.Cause(held[0].Context()) != simba.ErrStalled {
			s.Error("the work under the key or the lock was not told")
		}
		s.wantMoved()
		s.wantStalls(1)
		if !other.Valid() || other.Context().Err() != nil {
			s.Error("other work of the process was stopped")
		}
	})
}

func TestStalledLockGivesUpWhatItsContextHasTaken(t *testing.T) {
	testStall(t, func(s *stallTest) {
		c := s.start("a").Client
		outer := must(c.Lock(s.Context(), "outer"))
		inner, other := must(c.Lock(outer.Context(), "inner")), must(c.Lock(s.Context(), "other"))
		outer.Watchdog(watchdogLimit)
		time.Sleep(movesWithin)
		if outer.Valid() || inner.Valid() || !other.Valid() {
			s.Errorf("outer, inner and other are valid: %v, %v, %v", outer.Valid(), inner.Valid(), other.Valid())
		}
	})
}

func TestStallDuringAHandover(t *testing.T) {
	limited := []simba.ScheduleOption{simba.Retry(2, time.Second), simba.LimitRuns("limit", 1)}
	draining := append(limited[:2:2], simba.Drain(time.Hour))
	stepDown := func(ctx context.Context, _ *simba.Client, s *simba.Schedule) { s.StepDown(ctx, 0) }
	closeClient := func(ctx context.Context, c *simba.Client, _ *simba.Schedule) { c.Close(ctx) }
	for name, c := range map[string]struct {
		options  []simba.ScheduleOption
		after    time.Duration
		handOver func(context.Context, *simba.Client, *simba.Schedule)
	}{
		"drain":              {draining, time.Second, stepDown},
		"drain of Close":     {draining, time.Second, closeClient},
		"cancelled":          {limited, watchdogLimit - time.Second, stepDown},
		"cancelled by Close": {limited, watchdogLimit - time.Second, closeClient},
		"the term has ended": {limited, time.Second, stepDown}, // but the permit has not
	} {
		t.Run(name, func(t *testing.T) {
			testStall(t, func(s *stallTest) {
				schedules := make(map[*simba.Client]*simba.Schedule)
				s.startAll(func(_ context.Context, client *simba.Client, work simba.TaskFunc) {
					schedules[client] = must(client.Schedule("job", everyFiveMinutes, work, c.options...))
				}, s.hang)
				first := s.call(0)
				advanceTo(first.at.Add(c.after))
				go c.handOver(s.Context(), first.process.Client, schedules[first.process.Client])
				s.wantMoved()
				s.wantStalls(1)
			})
		})
	}
}

func TestOnElectedThatStallsAfterItsTermGivesUpItsLocks(t *testing.T) {
	testStall(t, func(s *stallTest) {
		c := s.start("a").Client
		locks := make(chan *simba.Lock, 1)
		e := must(c.Elect("job", simba.Listener{OnElected: func(ctx context.Context, t *simba.Term) {
			locks <- must(c.Lock(ctx, "inner"))
			s.hang(ctx, t)
		}}))
		inner := <-locks
		go e.Stop(s.Context())
		time.Sleep(movesWithin)
		if inner.Valid() {
			s.Error("the lock is still valid")
		}
		s.wantStalls(1)
	})
}

func TestFreezeAndLostTermAreNoStall(t *testing.T) {
	for name, fault := range map[string]func(*stallTest, *simbatest.Process){
		"short freeze": func(_ *stallTest, p *simbatest.Process) {
			p.Pause()
			time.Sleep(8 * time.Second)
			p.Resume()
		},
		"long freeze": func(_ *stallTest, p *simbatest.Process) {
			p.Pause()
			time.Sleep(time.Minute)
			p.Resume()
		},
	} {
		t.Run(name, func(t *testing.T) {
			testStall(t, func(s *stallTest) {
				p := s.start("a")
				l := must(p.Client.Lock(s.Context(), "job"))
				l.Watchdog(4 * time.Second)
				time.Sleep(time.Second)
				fault(s, p)
				time.Sleep(2 * time.Second)
				s.wantStalls(0)
				if l.Valid() { // the watchdog goes on
					time.Sleep(3 * time.Second)
					s.wantStalls(1)
				}
			})
		})
	}
	testStall(t, func(s *stallTest) {
		s.startAll(startTask(), s.hang)
		s.call(0).process.Disconnect()
		time.Sleep(2 * watchdogLimit)
		s.wantStalls(0)
	})
}

// A goroutine that a run has left behind must not make the schedule step down.
func TestWatchdogBetweenRunsHasNoEffect(t *testing.T) {
	testStall(t, func(s *stallTest) {
		s.startAll(startSchedule(everyFiveMinutes), func(_ context.Context, t *simba.Term) error {
			time.AfterFunc(time.Second, func() { t.Watchdog(time.Second) })
			return nil
		})
		if s.call(1).term != s.call(0).term || !s.call(0).term.Valid() {
			s.Error("the term has ended")
		}
		s.wantStalls(0)
	})
}

func TestStacksAreTakenOnceAMinute(t *testing.T) {
	testStall(t, func(s *stallTest) {
		c := s.start("a").Client
		for _, name := range []string{"x", "y"} {
			go c.WithLock(s.Context(), name, s.hang)
			time.Sleep(30 * time.Second)
		}
		go c.WithLock(s.Context(), "z", s.hang)
		time.Sleep(2 * watchdogLimit)
		s.wantStalls(3)
		for _, e := range eventsOf[observe.WorkStalled](s.events) {
			if stacks := strings.Count(e.Stack, "blockInADeadlock("); stacks != map[string]int{"x": 1, "z": 1}[e.Name] {
				s.Errorf("%s has %d stacks", e.Name, stacks)
			}
		}
	})
}

func TestHungFunctionStaysVisible(t *testing.T) {
	forEachKindOfWork(t, func(s *stallTest, start startWork) {
		if strings.HasSuffix(s.Name(), "/Lock") || strings.Contains(s.Name(), "worker") {
			return // the client knows of no function
		}
		s.startAll(start, func(context.Context, *simba.Term) error {
			<-s.wake
			return nil
		})
		first := s.call(0)
		if hung := first.process.Client.Snapshot().Hung; hung != nil {
			s.Errorf("during the term, the snapshot has %v", hung)
		}
		first.process.Disconnect()
		time.Sleep(time.Minute)
		first.process.Reconnect()
		time.Sleep(11 * time.Minute)
		if hung := first.process.Client.Snapshot().Hung; len(hung) != 1 || hung[0].Name != first.term.Name() || hung[0].Token != first.term.Token() {
			s.Errorf("the snapshot has %v", hung)
		}
		s.wakeUp()
		if hung := first.process.Client.Snapshot().Hung; hung != nil {
			s.Errorf("after the return, the snapshot has %v", hung)
		}
	})
}

// This needs no watchdog.
func TestPartitionOfAHungFunctionGoesToAHealthyMember(t *testing.T) {
	for name, policy := range map[string]simba.Policy{"StepDown": simba.StepDown, "Hold": simba.Hold} {
		t.Run(name, func(t *testing.T) {
			testStall(t, func(s *stallTest) {
				s.startAll(startPartition(simba.OnFailure(policy), simba.OnReturn(simba.Hold)), func(context.Context, *simba.Term) error {
					<-s.wake
					return nil
				})
				hung, began := s.call(0).process.Client, time.Now()
				must(jobs.New(s.store).StepDown(s.Context(), "job:0", jobs.StepDownOptions{}))
				if took := s.call(1).at.Sub(began); took > 3*simba.DefaultLease {
					s.Errorf("the partition has moved after %v", took)
				}
				time.Sleep(20 * time.Minute)
				if owned := hung.Snapshot().Groups[0].Owned; len(owned) != 1 || s.callCount() != 2 {
					s.Errorf("the member owns %v, and the partition has started %d times", owned, s.callCount())
				}
				s.wakeUp()
				time.Sleep(time.Minute)
				if owned := hung.Snapshot().Groups[0].Owned; len(owned) != 2 {
					s.Errorf("after the return, the member owns %v", owned)
				}
			})
		})
	}
}

func TestRepeatedWatchdogAllocatesNothing(t *testing.T) {
	testStall(t, func(s *stallTest) {
		l := must(s.start("a").Client.Lock(s.Context(), "job"))
		l.Watchdog(time.Minute)
		synctest.Wait()
		if n := testing.AllocsPerRun(100, func() { l.Watchdog(0); l.Watchdog(time.Minute) }); n != 0 {
			s.Errorf("a call allocates %v times", n)
		}
	})
}

// BenchmarkWatchdog compares a repeated call of Watchdog with one of Valid. Both read the clock once,
// and Go's clock may be the cheaper one.
func BenchmarkWatchdog(b *testing.B) {
	for name, clock := range map[string]actor.Clock{"system": actor.SystemClock{}, "go": actor.NewGoClock()} {
		b.Run(name, func(b *testing.B) {
			c := must(simba.Open(b.Context(), memory.New(), simba.WithClock(clock)))
			defer c.Close(context.Background())
			l := must(c.Lock(b.Context(), "job"))
			ratio.Report(b, 10_000, func(n int) {
				for range n {
					l.Watchdog(time.Minute)
				}
			}, func(n int) {
				for range n {
					l.Valid()
				}
			})
		})
	}
}
