package api_test

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/memory"
	"github.com/simba-go/simba/observe"
)

// callbackLog records the calls of a listener, and checks that they do not overlap.
type callbackLog struct {
	textLog
	t    *testing.T
	busy atomic.Bool
}

func (l *callbackLog) record(call string) {
	if l.busy.Swap(true) {
		l.t.Error("two callbacks run at once")
	}
	defer l.busy.Store(false)
	l.add(call)
}

// listener records "elected", and for OnRevoked the reason.
func (l *callbackLog) listener() simba.Listener {
	tokens := make(map[uint64]bool)
	return simba.Listener{
		OnElected: func(_ context.Context, term *simba.Term) {
			tokens[term.Token()] = true
			l.record("elected")
		},
		OnRevoked: func(_ context.Context, term *simba.Term, r simba.Reason) {
			if !tokens[term.Token()] || term.Valid() || term.Reason() != r {
				l.t.Errorf("OnRevoked for token %d (elected: %v) with reason %v: the term is valid: %v, its reason is %v",
					term.Token(), tokens[term.Token()], r, term.Valid(), term.Reason())
			}
			l.record(r.String())
		},
	}
}

// R37, R38: the listener is called once for each end of a term, in order.
func TestCallbacksArePaired(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		p := env.start()
		calls := &callbackLog{t: t}
		e := must(p.Elect("n", calls.listener()))
		synctest.Wait()
		e.StepDown(t.Context(), time.Second)
		time.Sleep(2 * time.Second)
		p.store.inject(fail)
		time.Sleep(lease)
		p.store.heal()
		time.Sleep(lease)
		p.store.inject(expire, opRenew)
		time.Sleep(interval)
		p.store.heal()
		time.Sleep(2 * lease)
		e.Stop(t.Context())
		const want = "elected STEPPED_DOWN elected DEADLINE_PASSED elected SESSION_EXPIRED elected STOPPED"
		if calls.String() != want {
			t.Errorf("callbacks: %s\nwant: %s", calls, want)
		}
	})
}

// R37: the term is lost while OnElected still runs.
func TestOnRevokedWaitsForOnElected(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		p := env.start()
		calls := &callbackLog{t: t}
		l := calls.listener()
		elected := l.OnElected
		l.OnElected = func(ctx context.Context, term *simba.Term) {
			p.store.inject(fail)
			<-term.Done() // the callback outlives the term
			time.Sleep(lease)
			elected(ctx, term)
			p.store.heal()
		}
		e := must(p.Elect("n", l))
		time.Sleep(5 * lease)
		e.Stop(t.Context())
		texts := strings.Fields(calls.String())
		if len(texts) < 4 || len(texts)%2 != 0 {
			t.Fatalf("callbacks: %s", calls)
		}
		for i, s := range texts {
			if (i%2 == 0) != (s == "elected") {
				t.Fatalf("callbacks: %s", calls)
			}
		}
	})
}

// OnElected may do the leader's work until its context is done, like OnStartedLeading of client-go. The
// context ends however the term ends, and then another process can lead.
func TestOnElectedThatDoesTheWork(t *testing.T) {
	ends := map[string]struct {
		end      func(p *process, e *simba.Election) error
		handover bool // the term is still valid when the context is done
	}{
		"Stop":     {func(_ *process, e *simba.Election) error { return e.Stop(context.Background()) }, true},
		"StepDown": {func(_ *process, e *simba.Election) error { return e.StepDown(context.Background(), time.Hour) }, true},
		"Close":    {func(p *process, _ *simba.Election) error { return p.Close(context.Background()) }, true},
		"a loss":   {func(p *process, _ *simba.Election) error { p.store.inject(fail); time.Sleep(lease); return nil }, false},
	}
	for name, test := range ends {
		t.Run(name, func(t *testing.T) {
			virtualTime(t, func(t *testing.T, env *testEnv) {
				a, b := env.start(), env.start()
				calls := &callbackLog{t: t}
				l := calls.listener()
				elected := l.OnElected
				l.OnElected = func(ctx context.Context, term *simba.Term) {
					elected(ctx, term)
					<-ctx.Done()
					if handover := context.Cause(ctx) == simba.ErrHandover; handover != test.handover || term.Valid() != test.handover {
						t.Errorf("cause %v, valid %v", context.Cause(ctx), term.Valid())
					}
					if test.handover {
						time.Sleep(time.Second) // save the results
						if !term.Valid() || !env.holder("n").Held {
							t.Error("the term ended before OnElected returned")
						}
					}
				}
				e := must(a.Elect("n", l))
				time.Sleep(time.Minute)
				other := must(b.Elect("n", simba.Listener{}))
				if err := test.end(a, e); err != nil {
					t.Error(err)
				}
				if reason := strings.TrimPrefix(calls.String(), "elected "); reason == calls.String() || reason == "" {
					t.Errorf("callbacks: %s", calls)
				}
				time.Sleep(interval)
				if other.Term() == nil {
					t.Error("the other process does not lead")
				}
			})
		})
	}
}

// R39: when Stop has returned nil, no callback runs.
func TestNoCallbackAfterStop(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		for delay := range 5 {
			p := env.start()
			var stopped atomic.Bool
			slow := func() {
				time.Sleep(time.Duration(delay) * interval / 2)
				if stopped.Load() {
					t.Error("a callback after Stop")
				}
			}
			e := must(p.Elect(fmt.Sprint("n", delay), simba.Listener{
				OnElected: func(context.Context, *simba.Term) { slow() },
				OnRevoked: func(context.Context, *simba.Term, simba.Reason) { slow() },
			}))
			synctest.Wait()
			if err := e.Stop(t.Context()); err != nil {
				t.Error(err)
			}
			stopped.Store(true)
			time.Sleep(2 * lease)
		}
	})
}

func TestStopContinuesWhenItsContextIsDone(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		p := env.start()
		e, term, _ := startLeading(t, p, "n")
		ctx, cancel := context.WithCancelCause(t.Context())
		why := errors.New("why")
		cancel(why)
		p.store.inject(delayReply(interval+time.Second), opRelease)
		if err := e.Stop(ctx); !errors.Is(err, why) || !errors.Is(err, context.Canceled) || err.Error() != `simba: stopping "n" is still in progress: why` {
			t.Errorf("Stop returned %v", err)
		}
		p.store.heal()
		within(t, interval, "the end", e.Done())
		if term.Reason() != simba.ReasonStopped || env.holder("n").Held {
			t.Errorf("reason %v, %+v", term.Reason(), env.holder("n"))
		}
		// The election has stopped, so the context does not matter.
		if err := e.Stop(ctx); err != nil {
			t.Errorf("Stop returned %v", err)
		}
		var stopped *simba.StoppedError
		if err := e.StepDown(t.Context(), 0); !errors.As(err, &stopped) || stopped.Name != "n" {
			t.Errorf("StepDown returned %v", err)
		}
	})
}

// R33: another client leads after StepDown, and the election contends again after the cooldown.
func TestStepDown(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		a, b := env.start(), env.start()
		e, first, cancelled := startLeading(t, a, "n")
		other := must(b.Elect("n", simba.Listener{}))
		time.Sleep(time.Second)
		begin := time.Now()
		if err := e.StepDown(t.Context(), time.Hour); err != nil {
			t.Fatal(err)
		}
		<-cancelled
		synctest.Wait()
		if first.Reason() != simba.ReasonSteppedDown || other.Term() == nil || e.Term() != nil {
			t.Errorf("reason %v; the other client leads: %v; this one leads: %v", first.Reason(), other.Term() != nil, e.Term() != nil)
		}
		if s := e.Snapshot(); s.Status != simba.StatusCandidate || s.Cooldown != time.Hour-time.Since(begin) || s.Token != 0 || s.Running {
			t.Errorf("%+v", s)
		}
		// Of overlapping cooldowns the later end counts.
		time.Sleep(30 * time.Minute)
		e.StepDown(t.Context(), time.Minute)
		if s := e.Snapshot(); s.Cooldown != 30*time.Minute {
			t.Errorf("after a shorter one: %v", s.Cooldown)
		}
		e.StepDown(t.Context(), time.Hour)
		if s := e.Snapshot(); s.Cooldown != time.Hour {
			t.Errorf("after a longer one: %v", s.Cooldown)
		}
		begin = time.Now()
		calls := a.store.count(opAcquire)
		other.Stop(t.Context())
		time.Sleep(time.Hour - time.Nanosecond - time.Since(begin))
		if n := a.store.count(opAcquire) - calls; n != 0 || e.Term() != nil {
			t.Errorf("%d attempts during the cooldown", n)
		}
		time.Sleep(time.Nanosecond)
		synctest.Wait()
		if term := e.Term(); term == nil || term.Token() <= first.Token() {
			t.Error("the election has no new term after the cooldown")
		}
		var cooldown *simba.CooldownError
		if err := e.StepDown(t.Context(), -1); !errors.As(err, &cooldown) {
			t.Errorf("StepDown returned %v", err)
		}
		a.store.inject(delayReply(2*interval), opRelease)
		if err := e.StepDown(canceledContext, 0); !errors.Is(err, context.Canceled) || err.Error() != `simba: stepping down from "n" is still in progress: context canceled` {
			t.Errorf("StepDown returned %v", err)
		}
	})
}

// R44: a policy decides what follows when a task returns.
func TestPolicies(t *testing.T) {
	fails := errors.New("fails")
	tests := []struct {
		name   string
		result error
		opts   []simba.RunOption
		runs   func(int) bool // the number of runs within a minute
		terms  func(int) bool // the number of terms
		ends   bool           // the election stops
	}{
		{"restart by default", nil, nil, moreThan(10), is(1), false},
		{"hold", nil, []simba.RunOption{simba.OnReturn(simba.Hold)}, is(1), is(1), false},
		{"step down by default", fails, nil, moreThan(5), moreThan(5), false},
		{"restart", nil, []simba.RunOption{simba.OnReturn(simba.Restart)}, moreThan(10), is(1), false},
		{"restart after a failure", fails, []simba.RunOption{simba.OnFailure(simba.Restart)}, moreThan(10), is(1), false},
		{"step down", nil, []simba.RunOption{simba.OnReturn(simba.StepDown)}, moreThan(10), moreThan(10), false},
		{"stop", nil, []simba.RunOption{simba.OnReturn(simba.Stop)}, is(1), is(1), true},
		{"stop after a failure", fails, []simba.RunOption{simba.OnFailure(simba.Stop)}, is(1), is(1), true},
		{"hold after a failure", fails, []simba.RunOption{simba.OnFailure(simba.Hold)}, is(1), is(1), false},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			virtualTime(t, func(t *testing.T, env *testEnv) {
				p := env.start()
				var runs, failures atomic.Int32
				e := must(p.Run("n", func(context.Context, *simba.Term) error {
					runs.Add(1)
					time.Sleep(100 * time.Millisecond)
					if failures.Add(1)%2 == 0 && test.result != nil {
						panic(test.result) // a panic is a failure too
					}
					return test.result
				}, test.opts...))
				time.Sleep(time.Minute)
				terms := len(eventsOf[observe.Elected](p.events))
				if !test.runs(int(runs.Load())) || !test.terms(terms) {
					t.Errorf("%d runs in %d terms", runs.Load(), terms)
				}
				s := e.Snapshot()
				if (s.Status == simba.StatusStopped) != test.ends || s.Restarts != int(runs.Load())-terms {
					t.Errorf("%+v", s)
				}
				if test.result != nil && !errors.Is(s.LastErr, fails) || test.result == nil && s.LastErr != nil {
					t.Errorf("last error %v", s.LastErr)
				}
				select {
				case <-e.Done():
					if !test.ends {
						t.Error("the election has stopped")
					}
				default:
					if test.ends {
						t.Error("the election has not stopped")
					}
				}
			})
		})
	}
}

func is(want int) func(int) bool        { return func(n int) bool { return n == want } }
func moreThan(least int) func(int) bool { return func(n int) bool { return n > least } }

// The back-off of a task that returns at once doubles, whether the task succeeds or fails, in one term or
// from term to term.
func TestTaskThatReturnsAtOnceBacksOff(t *testing.T) {
	for _, policy := range []simba.Policy{simba.Restart, simba.StepDown} {
		for _, result := range []error{nil, errors.New("fails")} {
			virtualTime(t, func(t *testing.T, env *testEnv) {
				p := env.start()
				var at []time.Time
				e := must(p.Run("n", func(context.Context, *simba.Term) error {
					at = append(at, time.Now())
					return result
				}, simba.OnReturn(policy), simba.OnFailure(policy)))
				time.Sleep(time.Minute)
				synctest.Wait()
				s := e.Snapshot()
				p.Close(t.Context())
				if len(at) < 8 {
					t.Fatalf("%v after %v: %d runs", policy, result, len(at))
				}
				for i := 1; i < len(at); i++ {
					if d, want := at[i].Sub(at[i-1]), min(100*time.Millisecond<<(i-1), interval); d < want {
						t.Errorf("%v after %v: back-off %d is %v, want %v", policy, result, i, d, want)
					}
				}
				restarts := 0
				if policy == simba.Restart {
					restarts = len(at) - 1
				}
				if s.Restarts != restarts || s.LastErr != result || s.Running {
					t.Errorf("%v after %v, %d runs: %+v", policy, result, len(at), s)
				}
			})
		}
	}
}

// With the policy Hold, a task that has returned runs again in the next term.
func TestHoldLastsForOneTerm(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		p := env.start()
		var tokens []uint64
		e := must(p.Run("n", func(_ context.Context, term *simba.Term) error {
			tokens = append(tokens, term.Token())
			return nil
		}, simba.OnReturn(simba.Hold)))
		time.Sleep(time.Hour)
		synctest.Wait()
		if s := e.Snapshot(); len(tokens) != 1 || s.Status != simba.StatusLeader || s.Running || s.Token != tokens[0] {
			t.Errorf("tokens %v, %+v", tokens, s)
		}
		p.store.inject(expire, opRenew)
		time.Sleep(interval + time.Second)
		p.store.heal()
		time.Sleep(2 * lease)
		synctest.Wait()
		if len(tokens) != 2 || tokens[1] <= tokens[0] || e.Snapshot().Token != tokens[1] {
			t.Errorf("tokens %v, %+v", tokens, e.Snapshot())
		}
	})
}

// When a task fails, another client leads at once. The task runs again when that client has stopped.
func TestStepDownLetsAnotherClientLead(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		a, b := env.start(), env.start()
		begun := make(chan struct{}, 1)
		fail := make(chan struct{})
		e := must(a.Run("n", func(ctx context.Context, _ *simba.Term) error {
			begun <- struct{}{}
			select {
			case <-fail:
				panic("fails")
			case <-ctx.Done():
				return nil
			}
		}))
		<-begun
		other := must(b.Elect("n", simba.Listener{}))
		time.Sleep(lease)
		fail <- struct{}{}
		synctest.Wait()
		if s := e.Snapshot(); other.Term() == nil || s.Status != simba.StatusCandidate || s.Cooldown == 0 {
			t.Errorf("the other client leads: %v; %+v", other.Term() != nil, s)
		}
		time.Sleep(lease)
		other.Stop(t.Context())
		within(t, interval, "the next run of the task", begun)
		var panicked *simba.PanicError
		if s := e.Snapshot(); !s.Running || s.Status != simba.StatusLeader || s.Restarts != 0 || !errors.As(s.LastErr, &panicked) {
			t.Errorf("%+v", s)
		}
	})
}

func TestTaskWithListener(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		p := env.start()
		calls := &callbackLog{t: t}
		e := must(p.Run("n", func(ctx context.Context, _ *simba.Term) error {
			calls.record("runs")
			<-ctx.Done()
			calls.record("ends")
			return nil
		}, simba.WithListener(calls.listener())))
		time.Sleep(time.Second)
		if s := e.Snapshot(); !s.Running || s.Status != simba.StatusLeader {
			t.Errorf("%+v", s)
		}
		e.Stop(t.Context())
		if calls.String() != "elected runs ends STOPPED" {
			t.Errorf("callbacks: %s", calls)
		}
	})
}

func TestRunArguments(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		p := env.start()
		_, err := p.Run("n", nil, simba.OnReturn(9), nil, simba.OnFailure(8))
		if err == nil || err.Error() != `simba: option 2 of 3 for the task of "n" is nil; leave it out
simba: the task of "n" is nil; without a task, use Elect
simba: unknown policy Policy(9) for the task of "n"; want Hold, Restart, StepDown or Stop
simba: unknown policy Policy(8) for the task of "n"; want Hold, Restart, StepDown or Stop` {
			t.Errorf("Run returned %v", err)
		}
		var name *simba.NameError
		if _, err := p.Run("..", noTask); !errors.As(err, &name) {
			t.Errorf("Run returned %v", err)
		}
		if _, err := p.Elect("", simba.Listener{}); !errors.As(err, &name) {
			t.Errorf("Elect returned %v", err)
		}
		e := must(p.Elect("n", simba.Listener{}))
		if e.Name() != "n" {
			t.Errorf("the name is %q", e.Name())
		}
		// When Stop has returned, the name is free at once.
		for range 100 {
			e.Stop(t.Context())
			e = must(p.Elect("n", simba.Listener{}))
		}
	})
}

func TestLeadReturnsTheResult(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		p := env.start()
		why := errors.New("why")
		for _, want := range []error{nil, why} {
			var runs int
			err := p.Lead(t.Context(), "n", func(ctx context.Context, term *simba.Term) error {
				runs++
				if err := term.EnsureValid(lease / 2); err != nil || ctx.Err() != nil || term.Token() == 0 {
					t.Errorf("in the function: %v, %v, token %d", err, ctx.Err(), term.Token())
				}
				return want
			})
			if err != want || runs != 1 {
				t.Errorf("Lead returned %v after %d runs, want %v", err, runs, want)
			}
			if h := env.holder("n"); h.Held {
				t.Errorf("after Lead: %+v", h)
			}
		}
	})
}

func TestLeadReturnsPanicAsError(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		p := env.start()
		var pe *simba.PanicError
		err := p.Lead(t.Context(), "n", func(context.Context, *simba.Term) error { panic("oh") })
		if !errors.As(err, &pe) || pe.Value != "oh" || !strings.Contains(string(pe.Stack), "election_test.go") || pe.Name != "n" {
			t.Errorf("Lead returned %v", err)
		}
		if err == nil || err.Error() != `simba: task of "n" panicked: oh` {
			t.Errorf("Lead returned %v", err)
		}
		err = p.Lead(t.Context(), "n", func(context.Context, *simba.Term) error { runtime.Goexit(); return nil })
		if err == nil || !strings.Contains(err.Error(), "ended its goroutine") {
			t.Errorf("Lead returned %v", err)
		}
		if h := env.holder("n"); h.Held {
			t.Errorf("after Lead: %+v", h)
		}
	})
}

// R44: if the term is lost, the result is discarded and the function runs again.
func TestLeadRunsAgainAfterLosingTheTerm(t *testing.T) {
	losses := map[string]func(*testEnv, *process){
		"deadline": func(_ *testEnv, p *process) { p.store.inject(fail) },
		"expired":  func(_ *testEnv, p *process) { p.store.inject(expire, opRenew) },
	}
	for name, lose := range losses {
		t.Run(name, func(t *testing.T) {
			virtualTime(t, func(t *testing.T, env *testEnv) {
				p := env.start()
				var running atomic.Int32
				var tokens []uint64
				err := p.Lead(t.Context(), "n", func(ctx context.Context, term *simba.Term) error {
					if running.Add(1) > 1 {
						t.Error("two runs overlap")
					}
					defer running.Add(-1)
					tokens = append(tokens, term.Token())
					if len(tokens) == 3 {
						return nil
					}
					lose(env, p)
					<-ctx.Done()
					var ended *simba.EndedError
					if !errors.As(context.Cause(ctx), &ended) || ended.Reason.Voluntary() || term.Valid() {
						t.Errorf("cause %v, valid %v", context.Cause(ctx), term.Valid())
					}
					p.store.heal()
					time.Sleep(lease) // clean up; the next run must wait
					return errors.New("discarded")
				})
				if err != nil || len(tokens) != 3 || tokens[0] >= tokens[1] || tokens[1] >= tokens[2] {
					t.Errorf("Lead returned %v after terms %v", err, tokens)
				}
			})
		})
	}
}

// The function returns within nanoseconds of the deadline. Its result counts only if the term was still valid.
func TestLeadWhoseFunctionReturnsAtTheDeadline(t *testing.T) {
	for offset := -3; offset <= 3; offset++ {
		virtualTime(t, func(t *testing.T, env *testEnv) {
			p := env.start()
			var runs int
			var inTime bool
			err := p.Lead(t.Context(), "n", func(_ context.Context, term *simba.Term) error {
				runs++
				if runs > 1 {
					return nil
				}
				p.store.inject(fail)
				time.AfterFunc(2*lease, p.store.heal)
				time.Sleep(term.Remaining() + time.Duration(offset))
				inTime = term.Valid()
				return errors.New("first")
			})
			switch {
			case inTime != (offset < 0):
				t.Errorf("%d ns after the deadline, Valid returned %v", offset, inTime)
			case inTime && (runs != 1 || err == nil):
				t.Errorf("returned %d ns before the deadline: %d runs, %v", -offset, runs, err)
			case !inTime && (runs != 2 || err != nil):
				t.Errorf("returned %d ns after the deadline: %d runs, %v", offset, runs, err)
			}
		})
	}
}

// readCountingClock calls action before it is read for the last time of reads.
type readCountingClock struct {
	sleepClock
	reads  atomic.Int64
	action func()
}

func (c *readCountingClock) Now() actor.Instant {
	if c.reads.Add(-1) == 0 {
		c.action()
	}
	return c.sleepClock.Now()
}

// The function has returned in time, and the term is lost before the election has handled that. The function
// must not run again, and Lead must not wait for another term: another session holds the name for good.
func TestLeadWhoseTermIsLostAfterTheFunctionReturned(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		clock := &readCountingClock{sleepClock: sleepClock{awake: env.clock}}
		env.store, env.clock = memory.New(memory.WithClock(clock)), clock
		slept := false
		clock.action = func() {
			slept = true
			clock.sleep(time.Hour)
			other := must(env.store.Open(t.Context(), 1000*time.Hour, "other"))
			if won := must(env.store.Acquire(t.Context(), other.Session, []string{"n"}, backend.AllOrNone)); !won[0].Won {
				t.Errorf("the other session did not acquire the lease: %+v", won)
			}
		}
		c := must(env.open(t.Context(), env.store))
		defer c.Close(context.Background())
		var tokens []uint64
		result := errors.New("result")
		ctx, cancel := context.WithTimeout(t.Context(), lease)
		defer cancel()
		err := c.Lead(ctx, "n", func(_ context.Context, term *simba.Term) error {
			tokens = append(tokens, term.Token())
			clock.reads.Store(2) // the first is that of the host, which finds the term valid, and the second that of the election
			return result
		})
		if ctx.Err() != nil {
			t.Error("Lead waited for another term")
		}
		if err != result || len(tokens) != 1 || !slept {
			t.Errorf("Lead returned %v after %d runs", err, len(tokens))
		}
	})
}

func TestLeadEndsWithItsContext(t *testing.T) {
	why := errors.New("why")
	result := errors.New("result")
	t.Run("cancelled before", func(t *testing.T) {
		virtualTime(t, func(t *testing.T, env *testEnv) {
			p := env.start()
			ctx, cancel := context.WithCancelCause(t.Context())
			cancel(why)
			if err := p.Lead(ctx, "n", noTask); !errors.Is(err, why) || !errors.Is(err, context.Canceled) || p.store.count(opAcquire) != 0 {
				t.Errorf("Lead returned %v after %d attempts", err, p.store.count(opAcquire))
			}
		})
	})
	t.Run("cancelled as a candidate", func(t *testing.T) {
		virtualTime(t, func(t *testing.T, env *testEnv) {
			a, b := env.start(), env.start()
			must(a.Lock(t.Context(), "n"))
			ctx, cancel := context.WithCancelCause(t.Context())
			time.AfterFunc(time.Hour, func() { cancel(why) })
			begin := time.Now()
			err := b.Lead(ctx, "n", func(context.Context, *simba.Term) error { t.Error("the function ran"); return nil })
			if !errors.Is(err, why) || !errors.Is(err, context.Canceled) || time.Since(begin) != time.Hour {
				t.Errorf("Lead returned %v after %v", err, time.Since(begin))
			}
			// The election has ended, and its name is free for this client.
			if s := b.Snapshot(); len(s.Elections) != 0 {
				t.Errorf("%+v", s)
			}
			must(b.Elect("n", simba.Listener{}))
		})
	})
	t.Run("cancelled as a leader", func(t *testing.T) {
		virtualTime(t, func(t *testing.T, env *testEnv) {
			p := env.start()
			ctx, cancel := context.WithCancelCause(t.Context())
			err := p.Lead(ctx, "n", func(ctx context.Context, term *simba.Term) error {
				cancel(why)
				<-ctx.Done()
				if context.Cause(ctx) != simba.ErrHandover || !term.Valid() {
					t.Errorf("cause %v, valid %v", context.Cause(ctx), term.Valid())
				}
				return result
			})
			if err != result {
				t.Errorf("Lead returned %v", err)
			}
		})
	})
	t.Run("the function ignores its context", func(t *testing.T) {
		virtualTime(t, func(t *testing.T, env *testEnv) {
			p := env.start()
			ctx, cancel := context.WithCancelCause(t.Context())
			begin := time.Now()
			err := p.Lead(ctx, "n", func(context.Context, *simba.Term) error {
				cancel(why)
				time.Sleep(time.Hour)
				return nil // too late, so the result is discarded
			})
			if !errors.Is(err, why) || time.Since(begin) != time.Hour {
				t.Errorf("Lead returned %v after %v", err, time.Since(begin))
			}
		})
	})
	t.Run("the client closes", func(t *testing.T) {
		virtualTime(t, func(t *testing.T, env *testEnv) {
			p := env.start()
			err := p.Lead(t.Context(), "n", func(ctx context.Context, term *simba.Term) error {
				go p.Close(context.Background())
				<-ctx.Done()
				if context.Cause(ctx) != simba.ErrHandover || !term.Valid() {
					t.Errorf("cause %v, valid %v", context.Cause(ctx), term.Valid())
				}
				return result
			})
			if err != result {
				t.Errorf("Lead returned %v", err)
			}
		})
	})
}

type contextKey struct{}

func TestLeadPassesContextValues(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		p := env.start()
		ctx := context.WithValue(t.Context(), contextKey{}, "value")
		p.Lead(ctx, "n", func(ctx context.Context, _ *simba.Term) error {
			if v := ctx.Value(contextKey{}); v != "value" {
				t.Errorf("value %v", v)
			}
			return nil
		})
	})
}

func TestLeadArguments(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		p := env.start()
		if err := p.Lead(t.Context(), "n", nil); err == nil || err.Error() != `simba: the function to run as leader of "n" is nil` {
			t.Errorf("Lead returned %v", err)
		}
		var name *simba.NameError
		if err := p.Lead(t.Context(), "no/slash", noTask); !errors.As(err, &name) {
			t.Errorf("Lead returned %v", err)
		}
	})
}

// Ten processes lead one after the other.
func TestLeadInTurn(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		var leading atomic.Int32
		var results []<-chan error
		begin := time.Now()
		for i := range 10 {
			p := env.start()
			results = append(results, async(func() error {
				return p.Lead(t.Context(), "n", func(context.Context, *simba.Term) error {
					if leading.Add(1) > 1 {
						t.Error("two processes lead at once")
					}
					time.Sleep(time.Second)
					leading.Add(-1)
					return fmt.Errorf("%d", i)
				})
			}))
		}
		for i, r := range results {
			if err := <-r; err.Error() != fmt.Sprint(i) {
				t.Errorf("process %d got %v", i, err)
			}
		}
		// The store notifies the candidates of each release, so they do not wait for the next poll.
		if took := time.Since(begin); took != 10*time.Second {
			t.Errorf("ten terms of a second took %v", took)
		}
	})
}

// A bug of other libraries: the store hangs, and the task continues for longer than the lease.
func TestTaskIsCancelledAtDeadlineWhileStoreHangs(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		p := env.start()
		_, term, cancelled := startLeading(t, p, "n")
		p.store.inject(hang)
		deadline := time.Now().Add(term.Remaining())
		if at := <-cancelled; at.After(deadline) {
			t.Errorf("the task was cancelled %v after the deadline", at.Sub(deadline))
		}
		if term.Valid() || term.Reason() != simba.ReasonDeadlinePassed {
			t.Errorf("valid %v, reason %v", term.Valid(), term.Reason())
		}
		if n := p.store.count(opRelease); n != 0 {
			t.Errorf("a lost lease was released %d times", n)
		}
	})
}

// The store hangs, and the leader wants to stop.
func TestStopWhileTheStoreHangs(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		p := env.start()
		e, term, cancelled := startLeading(t, p, "n")
		var valid atomic.Bool
		p.store.inject(func(ctx context.Context, do func() error) error {
			valid.Store(valid.Load() || term.Valid())
			return hang(ctx, do)
		}, opRelease)
		p.store.inject(hang, opRenew)
		begin := time.Now()
		deadline := begin.Add(term.Remaining())
		stopped := async(func() error { return e.Stop(t.Context()) })
		if at := <-cancelled; at != begin {
			t.Errorf("the task was cancelled after %v", at.Sub(begin))
		}
		if err := <-stopped; err != nil {
			t.Error(err)
		}
		// The client retries the release until the lease has expired.
		if now := time.Now(); now.After(deadline) {
			t.Errorf("Stop took until %v after the deadline", now.Sub(deadline))
		}
		if p.store.count(opRelease) == 0 || valid.Load() {
			t.Errorf("%d releases; the term was valid during a release: %v", p.store.count(opRelease), valid.Load())
		}
		if term.Reason() != simba.ReasonStopped {
			t.Errorf("reason %v", term.Reason())
		}
	})
}

// A bug of other libraries: the leader stops, and its lease is free while its task still finishes its work.
func TestNextLeaderWaitsForTheTask(t *testing.T) {
	for _, how := range []string{"Stop", "StepDown", "Close", "Lead"} {
		t.Run(how, func(t *testing.T) {
			virtualTime(t, func(t *testing.T, env *testEnv) {
				a, b := env.start(), env.start()
				const cleanup = 3 * time.Second
				began := make(chan struct{})
				var finished atomic.Bool
				task := func(ctx context.Context, term *simba.Term) error {
					close(began)
					<-ctx.Done()
					if !errors.Is(context.Cause(ctx), simba.ErrHandover) {
						t.Errorf("the cause is %v", context.Cause(ctx))
					}
					time.Sleep(cleanup)
					if err := term.EnsureValid(0); err != nil {
						t.Errorf("during the cleanup: %v", err)
					}
					finished.Store(true)
					return nil
				}
				ctx, cancel := context.WithCancel(t.Context())
				defer cancel()
				var e *simba.Election
				if how == "Lead" {
					done := async(func() error { return a.Lead(ctx, "n", task) })
					defer func() {
						if err := <-done; err != nil {
							t.Error(err)
						}
					}()
				} else {
					e = must(a.Run("n", task))
				}
				<-began
				begin := time.Now()
				lb := async(func() *simba.Lock { return must(b.Lock(t.Context(), "n")) })
				switch how {
				case "Stop":
					e.Stop(ctx)
				case "StepDown":
					e.StepDown(ctx, time.Hour)
				case "Close":
					a.Close(ctx)
				case "Lead":
					cancel()
				}
				<-lb
				if took := time.Since(begin); !finished.Load() || took != cleanup {
					t.Errorf("the next leader acquired the lock after %v; the task had finished: %v", took, finished.Load())
				}
			})
		})
	}
}

// A task that ignores its context loses the lease at the deadline that the term had when the handover began, although
// renewals continue.
func TestTaskThatIgnoresItsContextLosesTheLease(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		a, b := env.start(), env.start()
		began, release := make(chan *simba.Term), make(chan struct{})
		e := must(a.Run("n", func(_ context.Context, term *simba.Term) error {
			began <- term
			<-release
			return nil
		}))
		term := <-began
		time.Sleep(interval + time.Second) // one renewal
		begin, left := time.Now(), term.Remaining()
		if err := e.Stop(t.Context()); err != nil {
			t.Error(err)
		}
		if took := time.Since(begin); took != left {
			t.Errorf("Stop took %v, and %v of the term were left", took, left)
		}
		must(b.TryLock(t.Context(), "n"))
		select {
		case <-e.Done():
			t.Error("the election is done, although its task still runs")
		default:
		}
		time.Sleep(time.Second)
		close(release)
		<-e.Done()
		if eventsOf[observe.HandoverTimedOut](a.events) == nil || eventsOf[observe.TaskOverrunning](a.events) == nil {
			t.Error("there is no event about the task that overran")
		}
	})
}

// A bug of other libraries: OnRevoked is called for a process that has never led.
func TestNoOnRevokedWithoutOnElected(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		a, b := env.start(), env.start()
		must(a.Lock(t.Context(), "n"))
		elected := func(context.Context, *simba.Term) { t.Error("OnElected was called") }
		e := must(b.Elect("n", simba.Listener{
			OnElected: elected,
			OnRevoked: func(context.Context, *simba.Term, simba.Reason) { t.Error("OnRevoked was called") },
		}))
		time.Sleep(10 * lease)
		if err := e.Stop(t.Context()); err != nil {
			t.Error(err)
		}
		must(b.Elect("n", simba.Listener{OnElected: elected}))
		time.Sleep(lease)
		b.Close(t.Context())
	})
}
