package api_test

import (
	"context"
	"testing"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/internal/testkit/teststore"
	"github.com/simba-go/simba/schedule/jobs"
)

// wantDoubt checks all runs so far, and that the job has failed for a tick.
func (s *lossStory) wantDoubt(moment, runs, name string, tick time.Duration) {
	s.Helper()
	s.until(moment)
	j := must(s.operator.List(s.Context(), name))[0]
	if got := s.runs.String(); got != runs || j.FailedTick.Sub(s.midnight) != tick || !j.NeedsAttention() {
		s.Errorf("at %s: got the runs %q and %+v, want the runs %q and a failure for %v", moment, got, j, runs, tick)
	}
}

// In each story, the store loses everything while a tick still needs a run. The ticks are ten
// minutes apart, and a leads first.
func TestOpenTicksAtAnEmptyStore(t *testing.T) {
	for kind, start := range map[string]func(simba.When, ...simba.ScheduleOption) func(*lossReplica){
		"schedule": scheduled, "set": inSet, "group": inGroup,
	} {
		name := "set.job"
		if kind == "group" {
			name = "group:0"
		}
		// tell plays a story without retries, which must report the tick of 20m, and with Reliable,
		// which must run it. The story returns the replica that leads in the end.
		tell := func(title, end string, story func(s *lossStory, work func(*lossReplica)) string) {
			tellLoss(t, kind+"/"+title, func(s *lossStory) {
				story(s, start(tenMinutes))
				s.wantDoubt(end, "a@10m0s", name, 20*time.Minute)
			})
			tellLoss(t, kind+"/"+title+"/Reliable", func(s *lossStory) {
				leader := story(s, start(tenMinutes, simba.Reliable()))
				s.wantAt(end, "a@10m0s "+leader+"@20m0s", name, jobs.OK)
			})
		}
		pause := func(s *lossStory, moment string) {
			s.until(moment)
			must(s.operator.Pause(s.Context(), name, jobs.PauseOptions{}))
		}

		tell("the leader of a paused job dies", "27m", func(s *lossStory, work func(*lossReplica)) string {
			a, _ := s.replica("a", work), s.replica("b", work)
			pause(s, "19m")
			s.outage("23m", "24m", teststore.NoData())
			a.isCutOff.Store(true)
			return "b"
		})
		tell("a standby has started in the pause", "27m", func(s *lossStory, work func(*lossReplica)) string {
			a := s.replica("a", work)
			pause(s, "19m")
			s.until("22m40s")
			s.replica("b", work)
			s.outage("23m", "24m", teststore.NoData())
			a.isCutOff.Store(true)
			return "b"
		})
		tell("an outage follows the loss", "27m", func(s *lossStory, work func(*lossReplica)) string {
			a := s.replica("a", work)
			s.outage("19m", "21m", teststore.NoData())
			s.until("21m5s")
			a.isCutOff.Store(true)
			s.until("24m")
			a.isCutOff.Store(false)
			return "a"
		})
		tell("a second loss follows the first", "27m", func(s *lossStory, work func(*lossReplica)) string {
			s.replica("a", work)
			s.outage("19m", "21m", teststore.NoData())
			s.outage("21m10s", "22m", teststore.NoData())
			return "a"
		})

		tellLoss(t, kind+"/a standby repeats a Reliable run that the loss has cut off", func(s *lossStory) {
			work := start(tenMinutes, simba.Reliable())
			a := s.replica("a", func(r *lossReplica) {
				r.before = func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() }
				work(r)
			})
			s.replica("b", work)
			s.outage("13m", "14m", teststore.NoData())
			a.isCutOff.Store(true)
			s.wantAt("17m", "b@10m0s", name, jobs.OK)
		})
		tellLoss(t, kind+"/a standby keeps the result that it has read", func(s *lossStory) {
			work := start(tenMinutes)
			a, _ := s.replica("a", work), s.replica("b", work)
			s.outage("26m", "27m", teststore.NoData())
			a.isCutOff.Store(true)
			if j := s.wantAt("29m", "a@10m0s a@20m0s", name, jobs.OK); j.LastSuccess.Sub(s.midnight) != 20*time.Minute {
				s.Errorf("the last success is at %v", j.LastSuccess)
			}
		})
	}
}

// A process that starts at an empty Redis is told of no loss, so it would run each tick that the
// store shows as missed.
func TestOldTickIsNotLeftToANewProcess(t *testing.T) {
	tellLoss(t, "the next leader ends in its initial delay", func(s *lossStory) {
		work := scheduled(tenMinutes, simba.InitialDelay(time.Minute))
		a := s.replica("a", work)
		s.until("2m") // b last reads the record at 17m
		b := s.replica("b", work)
		s.outage("20m5s", "21m", teststore.NoData())
		a.isCutOff.Store(true)
		s.until("21m40s")
		b.close()
		c := &lossReplica{story: s, name: "c", Client: must(s.env.open(s.Context(), s.ConnectAsNew()))}
		defer c.close()
		work(c)
		s.wantDoubt("25m", "a@10m0s a@20m0s", "set.job", 20*time.Minute)
	})
}

func TestEditedEntryIsNotNewAfterALoss(t *testing.T) {
	tellLoss(t, "the edit comes before grants resume", func(s *lossStory) {
		var set *simba.ScheduleSet
		update := func(r *lossReplica, opts ...simba.ScheduleOption) {
			must(0, set.Update([]simba.ScheduleEntry{{Name: "job", When: tenMinutes, Func: r.run, Options: opts}}))
		}
		a := s.replica("a", func(r *lossReplica) {
			set = must(r.ScheduleSet("set"))
			update(r)
		})
		s.outage("19m", "21m", teststore.NoData())
		s.until("21m5s")
		update(a, simba.RunTimeout(time.Minute))
		s.wantDoubt("23m", "a@10m0s", "set.job", 20*time.Minute)
	})
}
