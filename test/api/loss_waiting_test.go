package api_test

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/schedule/jobs"
)

// In each story, the tick at 10m waits for a pause that ends after the loss.
func TestTickThatWaitsDuringALoss(t *testing.T) {
	for kind, start := range map[string]func(simba.When, ...simba.ScheduleOption) func(*lossReplica){
		"schedule": scheduled, "set": inSet, "group": inGroup,
	} {
		name, work := "set.job", start(tenMinutes)
		if kind == "group" {
			name = "group:0"
		}
		tell := func(title string, state jobs.State, story func(s *lossStory, leader, standby *lossReplica)) {
			tellLoss(t, kind+"/"+title, func(s *lossStory) {
				a, b := s.replica("a", work), s.replica("b", work)
				must(s.operator.Pause(s.Context(), name, jobs.PauseOptions{For: 15 * time.Minute}))
				story(s, a, b)
				s.until("16m")
				runs := s.runs.String()
				if want := map[jobs.State]int{jobs.OK: 1}[state]; strings.Count(runs, "@10m0s") != want {
					s.Errorf("got the runs %q, want %d", runs, want)
				}
				s.wantAt("16m", runs, name, state)
			})
		}
		tell("the leader continues", jobs.OK, func(s *lossStory, _, b *lossReplica) {
			s.outage("11m", "12m", nil)
			b.isCutOff.Store(true)
		})
		tell("the store lags", jobs.OK, func(s *lossStory, _, b *lossReplica) {
			s.outage("11m", "12m", s.backupAt("5m"))
			b.isCutOff.Store(true)
		})
		tell("the leader reconnects after grants have resumed", jobs.OK, func(s *lossStory, a, b *lossReplica) {
			s.until("11m")
			a.isCutOff.Store(true)
			b.isCutOff.Store(true)
			s.outage("11m", "12m", nil)
			s.until("12m30s")
			b.isCutOff.Store(false)
			s.until("12m36s")
			a.isCutOff.Store(false)
		})
		tell("a standby wins first", jobs.OK, func(s *lossStory, a, _ *lossReplica) {
			a.isSlow.Store(true)
			s.outage("11m", "12m", nil)
		})
		tell("the leader leaves later", jobs.OK, func(s *lossStory, a, _ *lossReplica) {
			s.outage("11m", "12m", nil)
			s.until("13m")
			a.close()
		})
		tell("the leader outlasts the loss, and leaves later", jobs.OK, func(s *lossStory, a, _ *lossReplica) {
			s.outage("11m", "11m1s", nil)
			s.until("13m")
			a.close()
		})
		tell("the leader is gone", jobs.Failed, func(s *lossStory, a, _ *lossReplica) {
			s.outage("11m", "12m", nil)
			a.isCutOff.Store(true)
		})
		tell("all processes miss a second loss", jobs.Failed, func(s *lossStory, a, b *lossReplica) {
			s.outage("11m", "12m", nil)
			s.outage("13m", "14m", nil)
			a.isCutOff.Store(true)
			b.isCutOff.Store(true)
			s.replica("c", work)
		})
	}
}

func TestSwitchoverLosesNoCustomerOfASet(t *testing.T) {
	const customers = 60
	for waitsFor, option := range map[string]simba.ScheduleOption{
		"jitter": simba.Jitter(8 * time.Minute), "permit": simba.LimitRuns("invoices", 2),
	} {
		for _, replicas := range []int{1, 3, 12} {
			tellLoss(t, fmt.Sprint(waitsFor, "/", replicas), func(s *lossStory) {
				for n := range replicas {
					s.replica(fmt.Sprint("r", n), func(r *lossReplica) {
						var entries []simba.ScheduleEntry
						for i := range customers {
							run := func(context.Context, *simba.Term) error {
								s.runs.add(fmt.Sprint("<", i, ">"))
								time.Sleep(7 * time.Second)
								return nil
							}
							entries = append(entries, simba.ScheduleEntry{
								Name: fmt.Sprint(i), When: simba.Cron("10 * * * *", "UTC"), Func: run, Options: []simba.ScheduleOption{option},
							})
						}
						must(0, must(r.ScheduleSet("set")).Update(entries))
					})
				}
				s.outage("10m45s", "11m15s", nil)
				s.wantOneRunEach(customers)
			})
		}
	}
}

// The jitter of some partitions ends in the outage, while their terms are still valid.
func TestSwitchoverLosesNoTickOfAGroup(t *testing.T) {
	const partitions = 60
	tellLoss(t, "jitter", func(s *lossStory) {
		run := func(_ context.Context, partition int, _ *simba.Term) error {
			s.runs.add(fmt.Sprint("<", partition, ">"))
			return nil
		}
		var first *lossReplica
		for _, name := range []string{"a", "b", "c"} {
			r := s.replica(name, func(r *lossReplica) {
				must(r.Share("group", partitions, run, simba.OnSchedule(simba.Cron("10 * * * *", "UTC"), simba.Jitter(40*time.Second))))
			})
			first = cmp.Or(first, r)
		}
		s.until("10m2s")
		first.isSlow.Store(true) // it gets a different seat
		s.outage("10m2s", "10m30s", nil)
		s.wantOneRunEach(partitions)
	})
}

func (s *lossStory) wantOneRunEach(count int) {
	s.Helper()
	s.until("25m")
	for i := range count {
		if n := strings.Count(s.runs.String(), fmt.Sprint("<", i, ">")); n != 1 {
			s.Errorf("number %d has had %d runs", i, n)
		}
	}
}

func TestStandbyLeavesALostRequestToTheLastLeader(t *testing.T) {
	for lost, backup := range map[string]string{"start": "2m0.5s", "result": "2m10s"} {
		tellLoss(t, lost, func(s *lossStory) {
			work := func(r *lossReplica) {
				r.before = func(context.Context) error { time.Sleep(15 * time.Second); return nil }
				scheduled(tenMinutes)(r)
			}
			a, _ := s.replica("a", work), s.replica("b", work)
			s.until("2m")
			go s.operator.Run(s.Context(), "set.job", jobs.RunOptions{Tick: s.midnight})
			data := s.backupAt(backup)
			s.until("3m")
			a.isSlow.Store(true)
			s.outage("3m", "4m", data)
			s.wantAt("9m", "a@0s", "set.job", jobs.OK)
		})
	}
}
