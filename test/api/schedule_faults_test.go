package api_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/testkit/teststore"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/schedule/jobs"
)

// Each story lets one call fail, from the first of a tick to the last of Stop and of the next start.
func TestScheduleOutlastsAnyFailedCall(t *testing.T) {
	for n, isReached := int64(1), true; isReached; n++ {
		tellLoss(t, "call", func(s *lossStory) {
			var first *simba.Schedule
			a := s.replica("a", func(r *lossReplica) { first = must(r.Schedule("set.job", tenMinutes, r.run)) })
			var calls atomic.Int64
			refuses := func(call *teststore.Call) bool {
				isRoutine := call.Method == "Renew" || len(call.Names) == 1 && call.Names[0] == "simba.requests"
				return !isRoutine && calls.Add(1) == n
			}
			a.refuses.Store(&refuses)
			s.until("11m")
			must(0, first.Stop(s.Context()))
			s.until("21m")
			scheduled(tenMinutes)(a)
			s.wantAt("31m", "a@10m0s a@20m0s a@30m0s", "set.job", jobs.OK)
			if log := a.log.String(); log != "" {
				s.Errorf("after the failure of call %d, the log has\n%s", n, log)
			}
			isReached = calls.Load() >= n && !s.Failed()
		})
	}
}

func TestRunThatOutlastsALossIsReportedAfterACrash(t *testing.T) {
	tellLoss(t, "the leader writes its record again", func(s *lossStory) {
		work := func(r *lossReplica) {
			must(r.Schedule("job", tenMinutes, func(ctx context.Context, t *simba.Term) error {
				if r.name == "a" {
					<-ctx.Done()
					return ctx.Err()
				}
				return r.run(ctx, t)
			}))
		}
		a := s.replica("a", work)
		s.replica("b", work)
		s.outage("10m1s", "10m2s", s.backupAt("9m59.9s"))
		s.until("11m")
		if j := must(s.operator.List(s.Context(), "job"))[0]; !j.Running {
			s.Errorf("got %+v, want a job that runs", j)
		}
		a.isCutOff.Store(true)
		s.wantAt("12m", "", "job", jobs.Failed)
	})
}

func TestEventsOfARunThatAHandoverStops(t *testing.T) {
	for name, tt := range map[string]struct {
		opts    []simba.ScheduleOption
		limit   time.Duration
		repeats bool
	}{
		"default": {nil, 5 * time.Second, false},
		"Retry":   {[]simba.ScheduleOption{simba.Retry(3, time.Second), simba.Drain(time.Second)}, time.Second, true},
	} {
		virtualTime(t, func(t *testing.T, env *testEnv) {
			p := env.start()
			s := must(p.Schedule("job", simba.Rate(time.Hour), func(ctx context.Context, _ *simba.Term) error {
				<-ctx.Done()
				return ctx.Err()
			}, tt.opts...))
			time.Sleep(time.Second)
			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
			defer cancel()
			must(0, s.Stop(ctx))
			drains, ends := eventsOf[observe.RunDraining](p.events), eventsOf[observe.RunEnded](p.events)
			if len(drains) != 1 || drains[0].Limit != tt.limit {
				t.Errorf("%s: got %+v, want a drain of %v", name, drains, tt.limit)
			}
			if len(ends) != 1 || !ends[0].Stopped || ends[0].Repeats != tt.repeats {
				t.Errorf("%s: got %+v, want a stopped run that repeats: %t", name, ends, tt.repeats)
			}
		})
	}
}

func TestFinishedRunIsNotAnnouncedAsRepeated(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		events := &eventLog{wait: env.wait}
		c := must(env.open(t.Context(), env.store, simba.WithEvents(events.add)))
		defer c.Close(context.Background())
		must(c.Schedule("job", simba.Every(time.Hour), noTask))
		time.Sleep(time.Second)
		if ends := eventsOf[observe.RunEnded](events); len(ends) != 1 || ends[0].Stopped || ends[0].Repeats {
			t.Errorf("got %+v, want a plain success", ends)
		}
	})
}

func TestOnceStartsNoRunAfterItsContextHasEnded(t *testing.T) {
	const trip = 10 * time.Millisecond
	for patience := trip / 2; patience < 6*trip; patience += trip / 2 {
		virtualTime(t, func(t *testing.T, env *testEnv) {
			c := must(env.open(t.Context(), distantStore(env, trip)))
			defer c.Close(context.Background())
			ctx, cancel := context.WithTimeout(t.Context(), patience)
			defer cancel()
			ran, err := c.Once(ctx, "mail", "1", func(context.Context, *simba.Term) error {
				if deadline, _ := ctx.Deadline(); time.Now().After(deadline) {
					t.Errorf("the run starts after a deadline of %v", patience)
				}
				return nil
			})
			if !ran && !errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("after %v: got %v without a run", patience, err)
			}
		})
	}
}

// The end of the context races with the answer to a call, so each call gets many rounds.
func TestOnceStartsNoRunIfItsContextEndsDuringACall(t *testing.T) {
	for round := range 400 {
		virtualTime(t, func(t *testing.T, env *testEnv) {
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			var calls atomic.Int64
			cancelling := teststore.Before(func(_ context.Context, call *teststore.Call) error {
				if call.Method != "Open" && calls.Add(1) == int64(round%4+1) {
					cancel()
				}
				return nil
			})
			c := must(env.open(t.Context(), teststore.Intercept(env.store, cancelling)))
			defer c.Close(context.Background())
			c.Once(ctx, "mail", "1", func(context.Context, *simba.Term) error {
				if ctx.Err() != nil {
					t.Errorf("the run starts after call %d has ended its context", round%4+1)
				}
				return nil
			})
		})
	}
}

func TestStopOfEveryIsPromptWhileItReadsThePause(t *testing.T) {
	const trip = 10 * time.Millisecond
	for wait := trip / 2; wait < 6*trip; wait += trip {
		virtualTime(t, func(t *testing.T, env *testEnv) {
			c := must(env.open(t.Context(), distantStore(env, trip)))
			defer c.Close(context.Background())
			s := must(c.Schedule("job", simba.Every(time.Hour), noTask))
			time.Sleep(wait)
			began := time.Now()
			must(0, s.Stop(t.Context()))
			if took := time.Since(began); took > 20*trip {
				t.Errorf("a Stop after %v has taken %v", wait, took)
			}
		})
	}
}

// The record of a Stop names the last tick, for the case that the note of the tick is gone.
func TestTickInTheRecordOfAStopDoesNotReplaceALaterOne(t *testing.T) {
	tellLoss(t, "a later tick", func(s *lossStory) {
		var first *simba.Schedule
		s.replica("a", func(r *lossReplica) { first = must(r.Schedule("set.job", tenMinutes, r.run)) })
		s.until("11m")
		must(0, first.Stop(s.Context()))
		s.until("21m")
		ctx, store := s.Context(), s.Memory
		session := must(store.Open(ctx, time.Minute, "b")).Session
		token := must(store.Acquire(ctx, session, []string{"set.job"}, backend.Each))[0].Token
		tick := backend.Note{Version: 9, Text: job.TickText(s.midnight.Add(20 * time.Minute).UnixNano())}
		must(store.WriteNotes(ctx, session, []backend.NoteWrite{{Lease: backend.Lease{Name: "set.job", Token: token}, Note: tick}}))
		must(0, store.CloseSession(ctx, session))
		s.replica("c", scheduled(tenMinutes))
		s.wantAt("31m", "a@10m0s c@30m0s", "set.job", jobs.OK)
	})
}
