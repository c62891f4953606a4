package fleet_test

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend/memory"
	"github.com/simba-go/simba/internal/testkit/teststore"
	"github.com/simba-go/simba/simbatest"
)

// Each replica passes its excess to the next just in time. Replicas that start within 100 ms of each
// other are too early for that, and need a plan, which takes over 20 s.
func TestColdStartWithADistantStore(t *testing.T) {
	const replicas = 6
	slow := teststore.Before(func(context.Context, *teststore.Call) error {
		time.Sleep(20 * time.Millisecond)
		return nil
	})
	for _, tt := range []struct{ apart, within time.Duration }{
		{apart: 200 * time.Millisecond, within: 6 * time.Second},
		{apart: 500 * time.Millisecond, within: 11 * time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := newFleet(t, set(nightly, 0), replicas*jobsPerReplica)
			f.cluster = simbatest.NewCluster(t, teststore.Intercept(memory.New(memory.WithClock(actor.NewGoClock())), slow))
			f.startEvery(tt.apart, replicas)
			time.Sleep(tt.within)
			f.wantEven(fmt.Sprint(tt.within, " after the start"))
		})
	}
}

func TestJobsOfADeadReplicaGoToManyOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := evenFleet(t, sets.workload, 12)
		f.crash()
		time.Sleep(evenWithin)
		if peak := f.takeCounts().peak; peak > 18 {
			t.Errorf("one replica had %d runs at a time, want at most 18", peak)
		}
	})
}
