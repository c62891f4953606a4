package api_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/schedule/jobs"
)

// The run of minute 10 fails in minute 21, and that of minute 20 succeeds right afterwards.
func TestRunThatWasDueHidesNoFailure(t *testing.T) {
	for name, opts := range map[string][]simba.ScheduleOption{"durable": nil, "volatile": {simba.Volatile()}} {
		for _, end := range []string{"next tick", "request"} {
			tellLoss(t, name+"/"+end, func(s *lossStory) {
				failedTick := s.midnight.Add(10 * time.Minute)
				var schedule *simba.Schedule
				s.replica("a", func(r *lossReplica) {
					schedule = must(r.Schedule("export", tenMinutes, func(ctx context.Context, _ *simba.Term) error {
						if time.Since(failedTick).Abs() < time.Minute {
							time.Sleep(11 * time.Minute)
							return errors.New("disk full")
						}
						time.Sleep(time.Second)
						return nil
					}, opts...))
				})
				want := func(moment string, isFailing bool) {
					s.Helper()
					s.until(moment)
					j := must(s.operator.List(s.Context(), "export"))[0]
					if j.NeedsAttention() != isFailing || j.Unresolved != isFailing || schedule.Snapshot().Failing != isFailing ||
						!j.FailedTick.Equal(failedTick) || j.Error != "disk full" {
						s.Errorf("at %s: got %+v and %+v, want failing: %v", moment, j, schedule.Snapshot(), isFailing)
					}
				}
				request := func(tick time.Time) {
					must(s.operator.Run(s.Context(), "export", jobs.RunOptions{Tick: tick, Wait: true}))
				}
				s.until("22m")
				request(s.midnight.Add(time.Minute))
				want("23m", true)
				if end == "request" {
					request(failedTick)
					want("23m10s", false)
				} else {
					want("29m", true)
					want("30m10s", false)
				}
			})
		}
	}
}

// A switchover during a pause leaves ticks in doubt, and a late run follows the resume.
func TestLateRunHidesNoTickInDoubt(t *testing.T) {
	tellLoss(t, "switchover", func(s *lossStory) {
		first := s.replica("first", scheduled(tenMinutes))
		must(s.operator.Pause(s.Context(), "set.job", jobs.PauseOptions{}))
		s.outage("15m", "16m", nil)
		first.isCutOff.Store(true)
		s.replica("a", scheduled(tenMinutes))
		s.until("26m")
		must(s.operator.Resume(s.Context(), "set.job", jobs.ResumeOptions{}))
		s.wantAt("29m", "a@20m0s", "set.job", jobs.Failed)
		s.wantAt("31m", "a@20m0s a@30m0s", "set.job", jobs.OK)
	})
}
