package sim_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/schedule"
	"github.com/simba-go/simba/session"
	"github.com/simba-go/simba/sim"
	"github.com/simba-go/simba/term"
)

// Replicas join one after the other, and share a set of twelve jobs.
func ExampleClient_ScheduleSet() {
	c := sim.NewCluster(sim.Random(1), session.Defaults(15*time.Second))
	c.RealElections, c.TracksOutages = true, true
	task := func(*term.Term) sim.TaskRun { return sim.TaskRun{Duration: time.Second} }
	for _, replica := range []string{"a", "b", "c"} {
		jobs := make(map[string]*sim.UserCode)
		for i := range 12 {
			name := fmt.Sprint("reports.", i)
			plan, err := schedule.NewPlan(name, schedule.Rate(10*time.Second), schedule.Options{Durable: true, Set: "reports"})
			if err != nil {
				panic(err)
			}
			jobs[name] = &sim.UserCode{Plan: plan, Task: task}
		}
		// With the current time as its offset, a late client has the same wall clock as the others.
		c.NewClient(replica, time.Duration(c.Now()), 1).ScheduleSet("reports").Update(jobs)
		c.RunFor(90 * time.Second)

		led := make(map[string]int)
		for name := range jobs {
			led[fmt.Sprint(c.Leader(name))]++
		}
		fmt.Println(led)
	}
	fmt.Println("error:", c.Err())
	// Output:
	// map[a:12]
	// map[a:6 b:6]
	// map[a:4 b:4 c:4]
	// error: <nil>
}

func TestSetRefusesAPlanWithoutItsName(t *testing.T) {
	plan, err := schedule.NewPlan("reports.1", schedule.Rate(time.Second), schedule.Options{Durable: true})
	if err != nil {
		t.Fatal(err)
	}
	for _, code := range []*sim.UserCode{nil, {}, {Plan: plan}} {
		c := sim.NewCluster(sim.Random(1), session.Defaults(15*time.Second))
		c.NewClient("a", 0, 1).ScheduleSet("reports").Update(map[string]*sim.UserCode{"reports.1": code})
		c.RunFor(time.Minute)
		if err := c.Err(); err == nil || !strings.Contains(err.Error(), "Durable and Set") {
			t.Errorf("got %v, want an error that names the options", err)
		}
	}
}

func TestCrashBackoffDelaysATaskAfterDeaths(t *testing.T) {
	for _, backoff := range []bool{false, true} {
		c := sim.NewCluster(sim.Random(1), session.Defaults(15*time.Second))
		c.RealElections = true
		a := c.NewClient("a", 0, 1)
		delayed := false
		a.Sink = func(e observe.Event) {
			if _, ok := e.(observe.TaskDelayed); ok {
				delayed = true
			}
		}
		code := sim.UserCode{Task: sim.RunUntilCancelled, CrashBackoff: backoff}
		for range 6 {
			a.Elect("job", code)
			c.RunFor(30 * time.Second)
			a.Crash()
			a.Start()
		}
		e := a.Elect("job", code)
		runs := c.RunUntil(time.Hour, e.RunsUntilCancelled)
		a.Close()
		c.RunFor(time.Minute)
		if delayed != backoff || !runs || c.Err() != nil {
			t.Errorf("CrashBackoff %t: delayed %t, runs %t, error %v", backoff, delayed, runs, c.Err())
		}
	}
}
