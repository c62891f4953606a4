package api_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend/memory"
	"github.com/simba-go/simba/internal/schedule"
	"github.com/simba-go/simba/internal/testkit/teststore"
	"github.com/simba-go/simba/schedule/jobs"
)

// lossStory has replicas on a server that loses writes. Its moments are distances from midnight.
type lossStory struct {
	*testing.T
	*teststore.Server
	env      *testEnv
	operator *jobs.Operator
	midnight time.Time
	runs     textLog // such as "a@10m0s": the replica and the tick
}

type lossReplica struct {
	*simba.Client
	story    *lossStory
	name     string
	log      logBuffer // has the errors
	isCutOff atomic.Bool
	isSlow   atomic.Bool // it loses each race for a lease
	refuses  atomic.Pointer[func(*teststore.Call) bool]
	before   func(context.Context) error // can fail each run before it counts; or nil
}

func tellLoss(t *testing.T, name string, story func(*lossStory)) {
	t.Run(name, func(t *testing.T) {
		virtualTime(t, func(t *testing.T, env *testEnv) {
			s := &lossStory{T: t, Server: teststore.NewServer(env.clock), env: env, midnight: time.Now()}
			s.operator = jobs.New(s.Connect(nil), simba.WithClock(env.clock), simba.WithLogger(discardLogs))
			time.Sleep(time.Second) // no tick is due at the start
			story(s)
		})
	})
}

func (s *lossStory) until(moment string) {
	time.Sleep(time.Until(s.midnight.Add(must(time.ParseDuration(moment)))))
}

// replica starts a client with some work, and waits for a second.
func (s *lossStory) replica(name string, work func(*lossReplica)) *lossReplica {
	r := &lossReplica{story: s, name: name}
	store := s.Connect(teststore.Before(func(_ context.Context, call *teststore.Call) error {
		if r.isSlow.Load() {
			time.Sleep(100 * time.Millisecond)
		}
		if refuses := r.refuses.Load(); r.isCutOff.Load() || refuses != nil && (*refuses)(call) {
			return errUnavailable
		}
		return nil
	}))
	r.Client = must(s.env.open(s.Context(), store, simba.WithLabel(name), simba.WithLogger(r.log.logger(slog.LevelError))))
	s.Cleanup(func() {
		r.isCutOff.Store(false)
		r.close()
	})
	work(r)
	time.Sleep(time.Second)
	return r
}

func (r *lossReplica) close() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	if err := r.Close(ctx); err != nil {
		r.story.Error(err)
	}
}

func (r *lossReplica) run(ctx context.Context, _ *simba.Term) error {
	if r.before != nil {
		if err := r.before(ctx); err != nil {
			return err
		}
	}
	r.story.runs.add(fmt.Sprint(r.name, "@", simba.TickOf(ctx).Time.Sub(r.story.midnight).Round(time.Second)))
	return nil
}

// outage stops the server between two moments. It comes back with data, or with its own for nil.
func (s *lossStory) outage(from, to string, data *memory.Model) {
	s.until(from)
	s.Stop()
	s.until(to)
	s.Start(data, lease)
}

func (s *lossStory) backupAt(moment string) *memory.Model {
	s.until(moment)
	return s.Backup()
}

// wantAt checks all runs so far, and the state of a job. A failure must be that of a tick in doubt.
func (s *lossStory) wantAt(moment, runs, name string, state jobs.State) jobs.Job {
	s.Helper()
	s.until(moment)
	if got := s.runs.String(); got != runs {
		s.Errorf("at %s: got the runs %q, want %q", moment, got, runs)
	}
	j := must(s.operator.List(s.Context(), name))[0]
	isFailed := state == jobs.Failed
	if j.State != state || isFailed && (j.Error != schedule.DoubtedTick || !j.NeedsAttention()) {
		s.Errorf("at %s: got %+v, want the state %s", moment, j, state)
	}
	return j
}

var tenMinutes = simba.Cron("*/10 * * * *", "UTC")

func scheduled(when simba.When, opts ...simba.ScheduleOption) func(*lossReplica) {
	return func(r *lossReplica) { must(r.Schedule("set.job", when, r.run, opts...)) }
}

func inSet(when simba.When, opts ...simba.ScheduleOption) func(*lossReplica) {
	return func(r *lossReplica) {
		entry := simba.ScheduleEntry{Name: "job", When: when, Func: r.run, Options: opts}
		must(0, must(r.ScheduleSet("set")).Update([]simba.ScheduleEntry{entry}))
	}
}

func inGroup(when simba.When, opts ...simba.ScheduleOption) func(*lossReplica) {
	return func(r *lossReplica) {
		run := func(ctx context.Context, _ int, t *simba.Term) error { return r.run(ctx, t) }
		must(r.Share("group", 1, run, simba.OnSchedule(when, opts...)))
	}
}

// In each story, the ticks are at 10m, 20m and 30m.
func TestTicksAroundALoss(t *testing.T) {
	for kind, start := range map[string]func(simba.When, ...simba.ScheduleOption) func(*lossReplica){
		"schedule": scheduled, "set": inSet, "group": inGroup,
	} {
		name := "set.job"
		if kind == "group" {
			name = "group:0"
		}
		work, reliable := start(tenMinutes), start(tenMinutes, simba.Reliable())
		tell := func(name string, story func(*lossStory)) { tellLoss(t, kind+"/"+name, story) }
		tellStepDown := func(name string, story func(*lossStory)) {
			if kind != "group" { // a partition stays with its member
				tell(name, story)
			}
		}

		tell("the leader makes up for a tick of the outage", func(s *lossStory) {
			s.replica("a", work)
			s.outage("19m59s", "21m", nil)
			s.wantAt("22m", "a@10m0s a@20m0s", name, jobs.OK)
		})
		tell("a standby makes up for a tick of the outage", func(s *lossStory) {
			a, _ := s.replica("a", work), s.replica("b", work)
			s.outage("19m", "21m", nil)
			a.isCutOff.Store(true)
			s.wantAt("22m", "a@10m0s b@20m0s", name, jobs.OK)
		})
		tell("a process that starts after the outage records a failure", func(s *lossStory) {
			a := s.replica("a", work)
			s.outage("19m", "21m", nil)
			a.isCutOff.Store(true)
			s.replica("b", work)
			if j := s.wantAt("22m", "a@10m0s", name, jobs.Failed); j.FailedTick.Sub(s.midnight) != 20*time.Minute {
				s.Errorf("the failure names the tick %v", j.FailedTick)
			}
			s.wantAt("31m", "a@10m0s b@30m0s", name, jobs.OK)
		})
		tell("the failure names the first of several such ticks", func(s *lossStory) {
			a := s.replica("a", work)
			s.outage("19m", "41m", nil)
			a.isCutOff.Store(true)
			s.replica("b", work)
			s.until("42m")
			j := must(s.operator.List(s.Context(), name))[0]
			if first := "earlier ticks from 2000-01-01T00:20:00Z"; j.FailedTick.Sub(s.midnight) != 40*time.Minute || !strings.Contains(j.Error, first) {
				s.Errorf("the tick %v has failed with %q, want it to name the %s", j.FailedTick, j.Error, first)
			}
		})
		tell("a tick after the loss runs", func(s *lossStory) {
			a := s.replica("a", work)
			s.outage("19m", "19m59s", nil)
			a.isCutOff.Store(true)
			s.until("25m")
			s.replica("b", work)
			s.wantAt("26m", "a@10m0s b@20m0s", name, jobs.OK)
		})
		tell("a standby does not repeat a lost tick", func(s *lossStory) {
			a, _ := s.replica("a", work), s.replica("b", work)
			s.outage("20m1s", "21m", s.backupAt("19m"))
			a.isCutOff.Store(true)
			s.wantAt("22m", "a@10m0s a@20m0s", name, jobs.Failed)
			s.wantAt("31m", "a@10m0s a@20m0s b@30m0s", name, jobs.OK)
		})
		tell("an earlier outage does not excuse a lost tick", func(s *lossStory) {
			a, b := s.replica("a", work), s.replica("b", work)
			data := s.backupAt("19m")
			b.isCutOff.Store(true)
			s.until("20m10s")
			b.isCutOff.Store(false)
			s.outage("20m30s", "21m", data)
			a.isCutOff.Store(true)
			s.wantAt("22m", "a@10m0s a@20m0s", name, jobs.Failed)
		})
		tell("a single attempt is not repeated", func(s *lossStory) {
			work := start(tenMinutes, simba.Retry(1, time.Second))
			a, _ := s.replica("a", work), s.replica("b", work)
			s.outage("20m1s", "21m", s.backupAt("19m"))
			a.isCutOff.Store(true)
			s.wantAt("22m", "a@10m0s a@20m0s", name, jobs.Failed)
		})
		tell("the failure is stored before the tick", func(s *lossStory) {
			a := s.replica("a", work)
			s.until("1m")
			a.close()
			s.outage("9m", "11m", nil)
			b := s.replica("b", work)
			refuses := func(call *teststore.Call) bool {
				if strings.Contains(fmt.Sprint(call.Note, call.Writes), "tick 9") {
					b.isCutOff.Store(true) // after this call
				}
				return false
			}
			b.refuses.Store(&refuses)
			s.until("12m")
			s.replica("c", work)
			s.wantAt("13m", "", name, jobs.Failed)
		})
		tell("Reliable repeats a lost tick", func(s *lossStory) {
			a, _ := s.replica("a", reliable), s.replica("b", reliable)
			s.outage("20m1s", "21m", s.backupAt("19m"))
			a.isCutOff.Store(true)
			s.wantAt("22m", "a@10m0s a@20m0s b@20m0s", name, jobs.OK)
		})
		for lost, data := range map[string]func(*lossStory) *memory.Model{
			"its last tick": func(s *lossStory) *memory.Model { return s.backupAt("19m") },
			"everything":    func(*lossStory) *memory.Model { return teststore.NoData() },
		} {
			tell("the leader writes back "+lost, func(s *lossStory) {
				a := s.replica("a", work)
				s.outage("21m", "22m", data(s))
				if j := s.wantAt("23m", "a@10m0s a@20m0s", name, jobs.OK); j.LastSuccess.Sub(s.midnight) != 20*time.Minute {
					s.Errorf("the last success is at %v", j.LastSuccess)
				}
				a.close()
				s.replica("b", work)
				s.wantAt("31m", "a@10m0s a@20m0s b@30m0s", name, jobs.OK)
			})
			tell("the leader writes back "+lost+" in its second term", func(s *lossStory) {
				a := s.replica("a", work)
				s.outage("21m", "22m", data(s))
				var isOver atomic.Bool
				refuses := func(call *teststore.Call) bool {
					writes := strings.Contains(fmt.Sprint(call.Note, call.Writes), "tick")
					if writes && !isOver.Swap(true) {
						s.Memory.Remove(name)
						return true
					}
					return false
				}
				a.refuses.Store(&refuses)
				if j := s.wantAt("24m", "a@10m0s a@20m0s", name, jobs.OK); j.LastSuccess.Sub(s.midnight) != 20*time.Minute {
					s.Errorf("the last success is at %v", j.LastSuccess)
				}
				if !isOver.Load() {
					s.Error("the first term has written no tick")
				}
			})
		}
		tell("the leader makes up for a tick after one that it writes back", func(s *lossStory) {
			s.replica("a", work)
			s.outage("19m", "21m", s.backupAt("9m"))
			s.wantAt("22m", "a@10m0s a@20m0s", name, jobs.OK)
		})
		tellStepDown("the leader keeps the newer tick of a successor", func(s *lossStory) {
			_, b := s.replica("a", work), s.replica("b", work)
			s.until("19m50s")
			must(s.operator.StepDown(s.Context(), name, jobs.StepDownOptions{}))
			s.outage("20m1s", "21m", nil)
			b.isCutOff.Store(true)
			s.wantAt("23m", "a@10m0s b@20m0s", name, jobs.OK)
		})
		for _, survivor := range []string{"a", "b"} {
			story := func(s *lossStory, work func(*lossReplica), from string) {
				replicas := map[string]*lossReplica{"b": s.replica("a", work), "a": s.replica("b", work)}
				s.outage(from, "21m", teststore.NoData())
				replicas[survivor].isCutOff.Store(true) // the other one
			}
			tell("a lost job is not new to "+survivor, func(s *lossStory) {
				story(s, work, "19m")
				s.wantAt("22m", "a@10m0s", name, jobs.Failed)
				s.wantAt("31m", "a@10m0s "+survivor+"@30m0s", name, jobs.OK)
			})
			tell("a lost job with Reliable is not new to "+survivor, func(s *lossStory) {
				story(s, reliable, "19m")
				s.wantAt("22m", "a@10m0s "+survivor+"@20m0s", name, jobs.OK)
			})
			tell("a lost job without a tick in the outage has no failure at "+survivor, func(s *lossStory) {
				story(s, work, "20m30s") // the standby has read the record a few seconds after the tick
				s.wantAt("22m", "a@10m0s a@20m0s", name, jobs.OK)
			})
		}
		tell("a job that is added after a loss is new", func(s *lossStory) {
			a := s.replica("a", func(*lossReplica) {})
			s.outage("19m", "21m", teststore.NoData())
			s.until("21m5s")
			work(a)
			s.wantAt("22m", "", name, jobs.OK)
		})
		tell("a new store has no failure", func(s *lossStory) {
			s.outage("19m", "20m1s", teststore.NoData())
			s.replica("a", work)
			s.wantAt("22m", "", name, jobs.OK)
			s.wantAt("31m", "a@30m0s", name, jobs.OK)
		})
		tell("a job that is forgotten after a loss is new", func(s *lossStory) {
			a, b := s.replica("a", work), s.replica("b", func(*lossReplica) {})
			s.outage("19m", "21m", nil)
			s.until("22m")
			a.close()
			must(s.operator.Forget(s.Context(), name, jobs.ForgetOptions{}))
			work(b)
			s.wantAt("23m", "a@10m0s a@20m0s", name, jobs.OK)
		})
		// The store may have lost a resume, and the run after it.
		tell("a tick of a pause before the outage is in doubt without its leader", func(s *lossStory) {
			a, _ := s.replica("a", work), s.replica("b", work)
			s.until("15m")
			must(s.operator.Pause(s.Context(), name, jobs.PauseOptions{}))
			s.outage("21m", "22m", nil)
			a.isCutOff.Store(true)
			s.until("23m")
			must(s.operator.Resume(s.Context(), name, jobs.ResumeOptions{}))
			s.wantAt("24m", "a@10m0s", name, jobs.Failed)
		})
		tell("a leader that was cut off does not repeat the tick of its successor", func(s *lossStory) {
			a, b := s.replica("a", work), s.replica("b", work)
			data := s.backupAt("19m")
			a.isCutOff.Store(true)
			s.until("20m10s")
			a.isCutOff.Store(false)
			s.outage("20m20s", "21m", data)
			b.isCutOff.Store(true)
			s.wantAt("22m", "a@10m0s b@20m0s", name, jobs.Failed)
		})
		tellStepDown("a leader that has stepped down does not repeat the tick of its successor", func(s *lossStory) {
			_, b := s.replica("a", work), s.replica("b", work)
			data := s.backupAt("19m50s")
			must(s.operator.StepDown(s.Context(), name, jobs.StepDownOptions{}))
			s.outage("20m1s", "21m", data)
			b.isCutOff.Store(true)
			s.wantAt("23m", "a@10m0s b@20m0s", name, jobs.Failed)
		})
		tell("a tick that was skipped before the loss is no failure", func(s *lossStory) {
			a := s.replica("a", work)
			s.until("15m")
			must(s.operator.Pause(s.Context(), name, jobs.PauseOptions{}))
			a.close()
			s.until("21m")
			must(s.operator.Resume(s.Context(), name, jobs.ResumeOptions{SkipMissed: true}))
			s.outage("22m", "23m", nil)
			s.replica("b", work)
			s.wantAt("24m", "a@10m0s", name, jobs.OK)
			s.wantAt("31m", "a@10m0s b@30m0s", name, jobs.OK)
		})
	}
}

func TestEachPartitionWritesBackItsOwnResult(t *testing.T) {
	tellLoss(t, "the store has lost everything", func(s *lossStory) {
		s.replica("a", func(r *lossReplica) {
			run := func(_ context.Context, partition int, _ *simba.Term) error { return []error{nil, errTask}[partition] }
			must(r.Share("group", 2, run, simba.OnSchedule(tenMinutes)))
		})
		s.outage("11m", "12m", teststore.NoData())
		s.until("13m")
		for name, want := range map[string]string{"group:0": "", "group:1": errTask.Error()} {
			if j := must(s.operator.List(s.Context(), name))[0]; j.Error != want || j.LastSuccess.IsZero() == (want == "") {
				s.Errorf("got %+v, want the error %q", j, want)
			}
		}
	})
}

func TestResultThatTheStoreHasLost(t *testing.T) {
	slow := func(opts ...simba.ScheduleOption) func(*lossReplica) {
		return func(r *lossReplica) {
			must(r.Schedule("job", tenMinutes, func(ctx context.Context, t *simba.Term) error {
				time.Sleep(10 * time.Second)
				return r.run(ctx, t)
			}, opts...))
		}
	}
	for name, work := range map[string]func(*lossReplica){"default": slow(), "Reliable": slow(simba.Reliable())} {
		tellLoss(t, "the leader writes it back/"+name, func(s *lossStory) {
			s.replica("a", work)
			s.outage("11m", "12m", s.backupAt("10m5s"))
			s.wantAt("19m", "a@10m0s", "job", jobs.OK)
		})
	}
	tellLoss(t, "the result of a successor stays", func(s *lossStory) {
		work := scheduled(tenMinutes)
		_, b := s.replica("a", work), s.replica("b", work)
		s.until("11m")
		must(s.operator.StepDown(s.Context(), "set.job", jobs.StepDownOptions{}))
		must(s.operator.Run(s.Context(), "set.job", jobs.RunOptions{}))
		s.until("11m17s")
		runs, want := s.runs.String(), must(s.operator.List(s.Context(), "set.job"))[0].LastSuccess
		s.outage("11m17s", "12m", nil)
		b.isCutOff.Store(true)
		if j := s.wantAt("14m", runs, "set.job", jobs.OK); j.LastSuccess != want || want.Sub(s.midnight) < 11*time.Minute {
			s.Errorf("the last success is at %v, want the requested run of %v", j.LastSuccess, want)
		}
	})
}

// The store loses the record of a run, takes its tick afterwards, and the leader then dies.
func TestRunWithoutARecordIsNotForgotten(t *testing.T) {
	for name, c := range map[string]struct {
		opts      []simba.ScheduleOption
		firstEnds string // the run of the tick before
		runs      string
		state     jobs.State
	}{
		"default":  {nil, "10m1s", "a@10m0s", jobs.Failed},
		"Reliable": {[]simba.ScheduleOption{simba.Reliable()}, "10m1s", "a@10m0s b@20m0s", jobs.OK},

		"default, after a lost result":  {nil, "19m59.95s", "a@10m0s", jobs.Failed},
		"Reliable, after a lost result": {[]simba.ScheduleOption{simba.Reliable()}, "19m59.95s", "a@10m0s b@20m0s", jobs.OK},
	} {
		tellLoss(t, name, func(s *lossStory) {
			work := func(r *lossReplica) {
				must(r.Schedule("job", tenMinutes, func(ctx context.Context, t *simba.Term) error {
					if r.name == "a" && time.Since(s.midnight) > 20*time.Minute {
						r.isCutOff.Store(true)
						<-ctx.Done()
						return ctx.Err()
					}
					s.until(c.firstEnds)
					return r.run(ctx, t)
				}, c.opts...))
			}
			a, _ := s.replica("a", work), s.replica("b", work)
			data := s.backupAt("19m59.9s")
			delaysTick := func(call *teststore.Call) bool { return strings.Contains(fmt.Sprint(call.Note, call.Writes), "tick 9") }
			a.refuses.Store(&delaysTick)
			s.outage("20m0.5s", "20m1s", data)
			a.refuses.Store(nil)
			s.until("25m")
			j := must(s.operator.List(s.Context(), "job"))[0]
			if !a.isCutOff.Load() || s.runs.String() != c.runs || j.State != c.state || j.FailedTick.Sub(s.midnight) != 20*time.Minute {
				s.Errorf("got the runs %q and %+v; want %q, the state %s and the failed tick 20m", s.runs.String(), j, c.runs, c.state)
			}
		})
	}
}

// After a tick without a record, an edit moves the note of the last tick to the start of the term.
func TestEditAfterALossInventsNoTick(t *testing.T) {
	tellLoss(t, "the store has a tick without its record", func(s *lossStory) {
		a := s.replica("a", scheduled(tenMinutes, simba.Reliable()))
		data := s.backupAt("19m59.9s")
		delaysTick := func(call *teststore.Call) bool {
			return strings.Contains(fmt.Sprint(call.Note, call.Writes), "tick 9")
		}
		a.refuses.Store(&delaysTick)
		s.outage("20m0.5s", "20m1s", data)
		diesAfterTick := func(call *teststore.Call) bool {
			if delaysTick(call) {
				a.isCutOff.Store(true) // after this call
			}
			return false
		}
		a.refuses.Store(&diesAfterTick)
		s.until("25m")
		s.replica("b", scheduled(simba.Cron("22 * * * *", "UTC"), simba.Reliable()))
		s.wantAt("59m", "a@10m0s a@20m0s", "set.job", jobs.OK)
	})
}

// The leader records the failure after the loss, and hands the retry over before it has written the
// tick again.
func TestRetryRestoresItsLostTick(t *testing.T) {
	tellLoss(t, "the success of the retry is final", func(s *lossStory) {
		work := func(r *lossReplica) {
			must(r.Schedule("job", tenMinutes, func(ctx context.Context, t *simba.Term) error {
				if r.name == "a" {
					time.Sleep(3 * time.Second)
					return errUnavailable
				}
				return r.run(ctx, t)
			}, simba.Retry(3, time.Second)))
		}
		s.replica("a", work)
		s.replica("b", work)
		s.outage("10m1s", "10m2s", s.backupAt("9m59.9s"))
		s.wantAt("15m", "b@10m0s", "job", jobs.OK)
	})
}

func TestLeaderThatOutlastsALossWritesItsNotesAgain(t *testing.T) {
	for name, opts := range map[string][]simba.ScheduleOption{"default": nil, "reliable": {simba.Reliable()}} {
		tellLoss(t, name, func(s *lossStory) {
			a := s.replica("a", scheduled(tenMinutes, opts...))
			s.outage("10m1s", "10m2s", s.backupAt("9m59.9s"))
			s.wantAt("11m", "a@10m0s", "set.job", jobs.OK)
			s.replica("b", scheduled(tenMinutes, opts...))
			a.close()
			s.wantAt("12m", "a@10m0s", "set.job", jobs.OK)
		})
	}
}

// Neither of these waits reads the wall clock.
func TestWaitingLeaderWritesItsNotesAgain(t *testing.T) {
	for name, opts := range map[string][]simba.ScheduleOption{"default": nil, "reliable": {simba.Reliable()}} {
		tellLoss(t, "in a pause/"+name, func(s *lossStory) {
			a := s.replica("a", scheduled(tenMinutes, opts...))
			data := s.backupAt("9m59.9s")
			s.until("10m0.1s")
			must(s.operator.Pause(s.Context(), "set.job", jobs.PauseOptions{}))
			s.outage("10m6s", "10m7s", data)
			s.until("12m")
			s.replica("b", scheduled(tenMinutes, opts...))
			a.close()
			must(s.operator.Resume(s.Context(), "set.job", jobs.ResumeOptions{}))
			s.wantAt("14m", "a@10m0s", "set.job", jobs.OK)
		})
		tellLoss(t, "for a permit/"+name, func(s *lossStory) {
			work := scheduled(simba.CronWithSeconds("0,2 */10 * * * *", "UTC"), append(opts, simba.LimitRuns("vendor", 1))...)
			s.until("1m")
			a := s.replica("a", work)
			data := s.backupAt("9m59.9s")
			s.until("10m1s")
			refusesPermits := func(call *teststore.Call) bool {
				return slices.ContainsFunc(call.Names, func(name string) bool { return strings.HasPrefix(name, "vendor") })
			}
			a.refuses.Store(&refusesPermits)
			s.outage("10m3s", "10m4s", data)
			s.until("12m")
			if j := must(s.operator.List(s.Context(), "set.job"))[0]; j.LastSuccess.IsZero() || s.runs.String() != "a@10m0s" {
				s.Errorf("got the runs %q and %+v, want one run and its success", s.runs.String(), j)
			}
		})
	}
}

// The edit owes the tick of 20m, and the store has lost its run.
func TestOwedTickIsNotRepeatedAfterALoss(t *testing.T) {
	tellLoss(t, "the successor has the new times", func(s *lossStory) {
		a := s.replica("a", scheduled(tenMinutes))
		data := s.backupAt("19m")
		s.until("20m5s")
		s.replica("b", scheduled(simba.Cron("30 * * * *", "UTC")))
		s.outage("20m30s", "21m", data)
		a.isCutOff.Store(true)
		s.wantAt("22m", "a@10m0s a@20m0s", "set.job", jobs.Failed)
	})
}

func TestRateAroundALoss(t *testing.T) {
	const name = "set.job"
	work := scheduled(simba.Rate(10 * time.Minute))
	tellLoss(t, "a tick of the outage is made up for", func(s *lossStory) {
		s.replica("a", work)
		s.outage("9m", "11m", nil)
		s.wantAt("12m", "a@1s a@10m1s", name, jobs.OK)
	})
	tellLoss(t, "a lost tick is not repeated", func(s *lossStory) {
		a, _ := s.replica("a", work), s.replica("b", work)
		s.outage("11m", "12m", s.backupAt("9m"))
		a.isCutOff.Store(true)
		s.wantAt("13m", "a@1s a@10m1s", name, jobs.Failed)
	})
	tellLoss(t, "the leader keeps the phase of a lost job", func(s *lossStory) {
		s.replica("a", work)
		s.outage("11m", "12m", teststore.NoData())
		s.wantAt("21m", "a@1s a@10m1s a@20m1s", name, jobs.OK)
	})
	tellLoss(t, "a new job on a new store runs immediately", func(s *lossStory) {
		s.Start(nil, 0)
		s.replica("a", work)
		s.wantAt("1m", "a@1s", name, jobs.OK)
	})
}

func TestStoppedScheduleGetsNoFailureFromALoss(t *testing.T) {
	tellLoss(t, "the loss is before Stop", func(s *lossStory) {
		var first *simba.Schedule
		a := s.replica("a", func(r *lossReplica) { first = must(r.Schedule("set.job", tenMinutes, r.run)) })
		s.outage("19m", "21m", nil)
		s.until("21m20s")
		must(0, first.Stop(s.Context()))
		scheduled(tenMinutes)(a)
		s.wantAt("22m", "a@10m0s a@20m0s", "set.job", jobs.OK)
	})
}

// pausable is a kind of work that runs at least once a minute.
type pausable struct {
	name string
	work func(*lossReplica)
}

func pausables() map[string]pausable {
	task := func(r *lossReplica, ctx context.Context) error {
		for {
			r.story.runs.add(r.name)
			select {
			case <-ctx.Done():
				return nil
			case <-time.After(time.Minute):
			}
		}
	}
	minutely := simba.Cron("* * * * *", "UTC")
	return map[string]pausable{
		"schedule": {"set.job", scheduled(minutely, simba.Reliable())},
		"entry":    {"set.job", inSet(minutely, simba.Reliable())},
		"task": {"task", func(r *lossReplica) {
			must(r.Run("task", func(ctx context.Context, _ *simba.Term) error { return task(r, ctx) }))
		}},
		"group": {"group", func(r *lossReplica) {
			must(r.Share("group", 1, func(ctx context.Context, _ int, _ *simba.Term) error { return task(r, ctx) }))
		}},
	}
}

// wantPaused checks that a job is paused and starts no run until a moment, or the opposite.
func (s *lossStory) wantPaused(moment, name string, want bool) {
	s.Helper()
	before := s.runs.String()
	s.until(moment)
	j := must(s.operator.List(s.Context(), name))[0]
	if runs := strings.TrimPrefix(s.runs.String(), before); (runs == "") != want || (j.State == jobs.Paused) != want {
		s.Errorf("at %s: got the runs %q and %+v; want a pause: %t", moment, runs, j, want)
	}
}

func TestPausesAroundALoss(t *testing.T) {
	for kind, p := range pausables() {
		tell := func(name string, story func(*lossStory)) { tellLoss(t, kind+"/"+name, story) }
		pause := func(s *lossStory) {
			s.until("1m10s")
			must(s.operator.Pause(s.Context(), p.name, jobs.PauseOptions{Reason: "migration"}))
		}
		resume := func(s *lossStory) { must(s.operator.Resume(s.Context(), p.name, jobs.ResumeOptions{})) }

		for lost, data := range map[string]func(*lossStory) *memory.Model{
			"the pause":  func(s *lossStory) *memory.Model { return s.backupAt("1m5s") },
			"everything": func(*lossStory) *memory.Model { return teststore.NoData() },
		} {
			for _, end := range []string{"2m1s", "4m"} {
				tell("the leader keeps it until "+end+" without "+lost, func(s *lossStory) {
					s.replica("a", p.work)
					data := data(s)
					pause(s)
					s.outage("2m", end, data)
					s.wantPaused("7m", p.name, true)
					if j := must(s.operator.List(s.Context(), p.name))[0]; j.Pause.Reason != "migration" {
						s.Errorf("got the pause %+v", j.Pause)
					}
					resume(s)
					s.wantPaused("9m", p.name, false)
				})
				tell("a different leader obeys it after "+end+" without "+lost, func(s *lossStory) {
					a := s.replica("a", p.work)
					data := data(s)
					pause(s)
					s.outage("2m", end, data)
					a.isSlow.Store(true)
					s.replica("b", p.work)
					s.wantPaused("7m", p.name, true)
					if leader := must(s.operator.List(s.Context(), p.name))[0].Leader; leader == "a" && end == "4m" {
						s.Error("the leader has not changed")
					}
					resume(s)
					s.wantPaused("9m", p.name, false)
				})
			}
		}
		tell("it outlasts two losses", func(s *lossStory) {
			s.replica("a", p.work)
			pause(s)
			s.outage("2m", "3m", teststore.NoData())
			s.outage("4m", "5m", teststore.NoData())
			s.wantPaused("7m", p.name, true)
		})
		tell("a resumed one is not revived", func(s *lossStory) {
			s.replica("a", p.work)
			pause(s)
			resume(s)
			s.outage("2m", "3m", teststore.NoData())
			s.wantPaused("5m", p.name, false)
		})
		tell("a resume before the write-back counts", func(s *lossStory) {
			s.replica("a", p.work)
			data := s.backupAt("1m5s")
			pause(s)
			s.outage("2m", "3m", data)
			if r := must(s.operator.Resume(s.Context(), p.name, jobs.ResumeOptions{})); !r.WasPaused {
				s.Errorf("got %+v, want the end of a pause", r)
			}
			s.wantPaused("5m", p.name, false)
		})
		tell("a resume counts if the operator is told of no loss", func(s *lossStory) {
			s.replica("a", p.work)
			pause(s)
			s.outage("2m", "3m", teststore.NoData())
			s.operator = jobs.New(s.ConnectAsNew(), simba.WithClock(s.env.clock), simba.WithLogger(discardLogs))
			resume(s)
			s.wantPaused("5m", p.name, false)
		})
		tell("a resume that the leader has missed counts", func(s *lossStory) {
			a := s.replica("a", p.work)
			pause(s)
			a.isCutOff.Store(true)
			s.until("2m")
			resume(s)
			s.outage("2m10s", "3m", nil)
			a.isCutOff.Store(false)
			s.wantPaused("5m", p.name, false)
		})
		tell("a timed one ends in time", func(s *lossStory) {
			s.replica("a", p.work)
			s.until("1m10s")
			must(s.operator.Pause(s.Context(), p.name, jobs.PauseOptions{For: 4 * time.Minute}))
			s.outage("2m", "3m", teststore.NoData())
			s.wantPaused("5m", p.name, true)
			s.wantPaused("7m", p.name, false)
		})
		tell("Close does not wait for the write-back", func(s *lossStory) {
			a := s.replica("a", p.work)
			pause(s)
			s.outage("2m", "3m", teststore.NoData())
			s.until("3m12s")
			began := time.Now()
			if a.close(); time.Since(began) > 2*time.Second { // a group tries that long to write its summary
				s.Errorf("Close took %v", time.Since(began))
			}
		})
	}
}

func TestPauseOfAStoppedJob(t *testing.T) {
	const name = "set.job"
	work := pausables()["schedule"].work
	stopPaused := func(s *lossStory) *lossReplica {
		var first *simba.Schedule
		a := s.replica("a", func(r *lossReplica) { first = must(r.Schedule(name, tenMinutes, r.run, simba.Durable())) })
		must(s.operator.Pause(s.Context(), name, jobs.PauseOptions{}))
		must(0, first.Stop(s.Context()))
		return a
	}
	tellLoss(t, "forget ends it", func(s *lossStory) {
		a := stopPaused(s)
		must(s.operator.Forget(s.Context(), name, jobs.ForgetOptions{}))
		work(a)
		s.wantPaused("1m30s", name, false)
	})
	tellLoss(t, "a later loss does not bring it back", func(s *lossStory) {
		stopPaused(s)
		s.outage("1m", "2m", teststore.NoData())
		s.until("3m")
		if found, err := s.operator.List(s.Context()); len(found) > 0 || err != nil && !errors.Is(err, jobs.ErrNotFound) {
			s.Errorf("got %+v and %v, want no job", found, err)
		}
	})
}

func TestSetIsResumedBeforeItsPausesAreWrittenBack(t *testing.T) {
	tellLoss(t, "the store has lost them", func(s *lossStory) {
		s.replica("a", pausables()["entry"].work)
		data := s.backupAt("1m5s")
		must(s.operator.PauseSet(s.Context(), "set", jobs.PauseOptions{}))
		s.outage("2m", "3m", data)
		must(s.operator.ResumeSet(s.Context(), "set", jobs.ResumeOptions{}))
		s.wantPaused("5m", "set.job", false)
	})
}
