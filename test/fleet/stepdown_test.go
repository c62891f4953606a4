package fleet_test

import (
	"log/slog"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend/memory"
	"github.com/simba-go/simba/schedule/jobs"
	"github.com/simba-go/simba/simbatest"
)

func TestSetMovesADifferentJobAfterAStepDown(t *testing.T) {
	for _, replicas := range []int{2, 3, 6} {
		synctest.Test(t, func(t *testing.T) {
			clock := actor.NewGoClock()
			store := memory.New(memory.WithClock(clock))
			operator := jobs.New(store, simba.WithClock(clock), simba.WithLogger(slog.New(slog.DiscardHandler)))
			f := newFleet(t, set(nightly, 0), replicas*jobsPerReplica)
			f.cluster = simbatest.NewCluster(t, store)
			f.start(replicas)
			time.Sleep(evenWithin)
			for from, cooldown := range []time.Duration{0, simba.DefaultLease} {
				name := f.led()[from][0]
				if _, err := operator.StepDown(t.Context(), name, jobs.StepDownOptions{Cooldown: cooldown}); err != nil {
					t.Fatal(err)
				}
				time.Sleep(2 * time.Minute)
				if slices.Contains(f.led()[from], name) {
					t.Errorf("%d replicas, cooldown %v: %s is back", replicas, cooldown, name)
				}
				f.wantEven("after the step-down")
			}
		})
	}
}
