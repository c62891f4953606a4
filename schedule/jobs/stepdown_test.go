package jobs_test

import (
	"context"
	"testing"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/schedule/jobs"
)

func TestStepDownNowCancelsOneRunWithoutItsDrain(t *testing.T) {
	for name, beginDrain := range map[string]func(*fleet, *process, *simba.ScheduleSet){
		"no drain yet": func(*fleet, *process, *simba.ScheduleSet) {},
		"step-down":    func(f *fleet, _ *process, _ *simba.ScheduleSet) { f.StepDown(ctx, "shop.slow", jobs.StepDownOptions{}) },
		"close":        func(_ *fleet, p *process, _ *simba.ScheduleSet) { p.Close(ctx) },
		"unlimited":    func(_ *fleet, _ *process, set *simba.ScheduleSet) { set.Update(nil) },
	} {
		t.Run(name, func(t *testing.T) {
			inFleet(t, func(t *testing.T, f *fleet) {
				entry := func(name string) simba.ScheduleEntry {
					return simba.ScheduleEntry{
						Name: name, When: simba.Cron("1 0 * * *", "UTC"),
						Options: []simba.ScheduleOption{simba.Durable(), simba.Drain(24 * time.Hour)},
						Func: func(ctx context.Context, _ *simba.Term) error {
							err := takes(10 * time.Minute)(ctx)
							f.log("%s %t", name, err == nil)
							return err
						},
					}
				}
				p := f.start("a")
				set := must(p.ScheduleSet("shop"))
				wantError(t, set.Update([]simba.ScheduleEntry{entry("slow"), entry("other")}), nil)
				time.Sleep(2 * time.Minute)
				go beginDrain(f, p, set)
				time.Sleep(time.Minute)
				f.wantRuns()

				began := time.Now()
				must(f.StepDown(ctx, "shop.slow", jobs.StepDownOptions{Now: true}))
				if took := time.Since(began); took > 2*interval {
					t.Errorf("it took %v", took)
				}
				f.wantRuns("slow false")
				time.Sleep(10 * time.Minute)
				f.wantRuns("other true")
			})
		})
	}
}
