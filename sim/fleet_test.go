package sim_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba/internal/schedule"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/session"
	"github.com/simba-go/simba/sim"
	"github.com/simba-go/simba/term"
)

// Replicas join one after the other, and share a set of twelve jobs.
func ExampleClient_ScheduleSet() {
	c := sim.NewCluster(sim.Random(1), session.Defaults(15*time.Second))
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

// startReplicas starts replicas with a set of 40 jobs, and waits until those have spread.
func startReplicas(t *testing.T, c *sim.Cluster, replicas int, options schedule.Options) {
	for replica := range replicas {
		jobs := make(map[string]*sim.UserCode)
		for i := range 40 {
			name := fmt.Sprint("reports.", i)
			plan, err := schedule.NewPlan(name, schedule.Rate(time.Hour), options)
			if err != nil {
				t.Fatal(err)
			}
			jobs[name] = &sim.UserCode{Plan: plan, Task: func(*term.Term) sim.TaskRun { return sim.TaskRun{Duration: time.Second} }}
		}
		c.NewClient(fmt.Sprint(replica), 0, 1).ScheduleSet("reports").Update(jobs)
	}
	c.RunFor(time.Minute)
}

func countLed(c *sim.Client) (led int) {
	for _, e := range c.Elections {
		if e.Leads() {
			led++
		}
	}
	return led
}

func TestSetNeedsOnlyDurablePlans(t *testing.T) {
	c := sim.NewCluster(sim.Random(1), session.Defaults(15*time.Second))
	startReplicas(t, c, 2, schedule.Options{Durable: true})
	if led := countLed(c.Clients[0]); led != 20 || c.Err() != nil {
		t.Errorf("the first replica leads %d jobs, and the error is %v", led, c.Err())
	}
	c.Clients[0].ScheduleSet("other").Update(map[string]*sim.UserCode{"other.1": {}})
	if err := c.Err(); err == nil || !strings.Contains(err.Error(), "durable plan") {
		t.Errorf("without a plan: got %v", err)
	}
}

// With StartWithin, the jobs do not wait for their last leaders.
func TestFirstReplicaWaitsForTheOthersAfterAnOutage(t *testing.T) {
	c := sim.NewCluster(sim.Random(1), session.Defaults(15*time.Second))
	startReplicas(t, c, 8, schedule.Options{Durable: true, Set: "reports", StartWithin: time.Hour})
	first := c.Clients[0]
	for _, other := range c.Clients[1:] {
		other.Crash()
	}
	c.Store.Pause()
	c.RunFor(40 * time.Second)
	c.Store.Resume()
	c.RunUntil(time.Minute, first.Live)
	c.RunFor(3 * time.Second)
	early := countLed(first)
	c.RunFor(time.Minute)
	if early > 15 || countLed(first) != 40 || c.Err() != nil {
		t.Errorf("it led %d and then %d jobs, with the error %v", early, countLed(first), c.Err())
	}
}

func TestCrashBackoffDelaysATaskAfterDeaths(t *testing.T) {
	for _, backoff := range []bool{false, true} {
		c := sim.NewCluster(sim.Random(1), session.Defaults(15*time.Second))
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

func TestCrashBackoffSlowsAFatalPartition(t *testing.T) {
	for seed := range uint64(10) {
		c := sim.NewCluster(sim.Random(seed), session.Defaults(15*time.Second))
		join := func(member *sim.Client) {
			member.Share("orders", 6, func(string) sim.UserCode { return sim.UserCode{Task: sim.RunUntilCancelled, CrashBackoff: true} })
		}
		for _, name := range []string{"a", "b", "c"} {
			join(c.NewClient(name, 0, 1))
		}
		crashes := 0
		for range 600 {
			c.RunFor(time.Second)
			if owner := c.Leader("orders:2"); owner != nil && owner.Group.Working(2) != nil {
				crashes++
				owner.Crash()
				owner.Start()
				join(owner)
			}
		}
		c.Clients[0].Close()
		c.RunFor(time.Minute)
		if crashes < 4 || crashes > 10 || c.Err() != nil {
			t.Fatalf("seed %d: %d crashes in ten minutes, and the error %v", seed, crashes, c.Err())
		}
	}
}
