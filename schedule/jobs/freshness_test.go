package jobs_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/simba-go/simba"
)

// costlyStore is a store that charges for each write.
type costlyStore struct{ simba.Store }

func (costlyStore) WritesAreCostly() bool { return true }

// startCostly starts a process that takes its store for a costly one.
func (f *fleet) startCostly() *simba.Client {
	c := must(simba.Open(ctx, costlyStore{f.store}, options("a")...))
	f.t.Cleanup(func() { c.Close(ctx) })
	return c
}

func TestLastSuccessIsFreshAmongManySchedules(t *testing.T) {
	for name, tt := range map[string]struct {
		others simba.When
		costly bool
	}{
		"minutely":       {others: simba.Rate(time.Minute)},
		"frequent":       {others: simba.Rate(10 * time.Second)},
		"idle, costly":   {others: simba.Cron("0 3 * * *", "UTC"), costly: true},
		"hourly, costly": {others: simba.Rate(time.Hour), costly: true},
	} {
		t.Run(name, func(t *testing.T) {
			inFleet(t, func(t *testing.T, f *fleet) {
				c := f.start("a").Client
				if tt.costly {
					c = f.startCostly()
				}
				must(c.Schedule("watched", simba.Rate(time.Minute), lasts(0)))
				for i := range 40 {
					must(c.Schedule(fmt.Sprint("other-", i), tt.others, lasts(0)))
				}
				for range 100 {
					time.Sleep(7 * time.Second)
					if age := time.Since(must(f.List(ctx, "watched"))[0].LastSuccess); age > time.Minute+interval {
						t.Fatalf("the last success of a minutely job is %v old", age)
					}
				}
			})
		})
	}
}
