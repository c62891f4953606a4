package programs_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/schedule/jobs"
)

// Package oracle leaves this file out for a commit that has no Reliable.
func init() {
	options := map[string]simba.ScheduleOption{
		"no limit":      simba.StartWithin(0),
		"start within":  simba.StartWithin(25 * time.Second),
		"retry within":  simba.RetryWithin(40 * time.Second),
		"initial delay": simba.InitialDelay(5 * time.Second),
	}
	stories := map[string]func(*fleet){
		"deployment": (*fleet).deploy,
		"crash":      (*fleet).crash,
		"outage":     (*fleet).outage,
	}
	add := func(name string, option simba.ScheduleOption, story func(*fleet)) {
		services = append(services, service{name: "fleet/" + name, run: func(r *replica) {
			f := &fleet{cluster: r.cluster, option: option, links: map[string]*network{}}
			story(f)
		}})
	}
	for storyName, story := range stories {
		for optionName, option := range options {
			add(storyName+", "+optionName, option, story)
		}
	}
	add("growth", options["no limit"], (*fleet).grow)
	add("gradual start", options["no limit"], (*fleet).startGradually)
	add("idle", options["no limit"], (*fleet).idle)
	add("step-downs", options["no limit"], (*fleet).stepDown)
	add("broken replica after an outage", simba.Retry(3, time.Second), (*fleet).breakDuringOutage)
	add("broken replica after an outage, two attempts", simba.Retry(2, time.Second), (*fleet).breakDuringOutage)
	add("first runs fail after an outage", simba.Retry(3, time.Second), (*fleet).failOnceAfterOutage)
}

const fleetSize, fleetJobs = 6, 24

// A fleet has replicas that share a set. Their calls count only while it is idle.
type fleet struct {
	*cluster
	option simba.ScheduleOption
	live   []string            // the labels, the oldest first
	links  map[string]*network // by label
	broken string              // the label of the replica whose runs fail from troubleTime on

	failsOnce bool     // from troubleTime on, the first run of each job fails, on any replica
	failedAt  sync.Map // the time of that failure, by job
}

func (f *fleet) join(n int) {
	for range n {
		label := fmt.Sprint("r", len(f.links))
		f.links[label] = &network{clock: f.clock, ledger: newLedger()}
		f.live = append(f.live, label)
		f.startOn(label, f.links[label])
		r := f.replicas[label]
		var entries []simba.ScheduleEntry
		for _, name := range jobNames("set", fleetJobs) {
			entries = append(entries, simba.ScheduleEntry{Name: name, When: minutely, Func: f.workOn(r, name)})
		}
		check(must(r.ScheduleSetWith("reports", simba.Reliable(), f.option)).Update(entries))
		time.Sleep(100 * time.Millisecond)
	}
}

func (f *fleet) workOn(r *replica, job string) simba.TaskFunc {
	return func(ctx context.Context, term *simba.Term) error {
		if r.label == f.broken && f.until(troubleTime) <= 0 {
			return errors.New("the database is read-only")
		}
		if f.failsOnce && f.until(troubleTime) <= 0 {
			failed, isRetry := f.failedAt.LoadOrStore(job, time.Now())
			if !isRetry {
				return errors.New("the connection was reset")
			}
			f.ledger.keepLongest("seconds to resume: first retry", time.Since(failed.(time.Time)))
		}
		return r.work(job, runTime)(ctx, term)
	}
}

// takeOldest removes a replica from the live ones.
func (f *fleet) takeOldest() (label string) {
	label, f.live = f.live[0], f.live[1:]
	return label
}

// await measures the time until the live replicas lead all jobs, and none more than most.
func (f *fleet) await(measure string, most int) {
	began := time.Now()
	for f.countLed(most) < fleetJobs && time.Since(began) < time.Minute {
		time.Sleep(200 * time.Millisecond)
	}
	f.ledger.add(measure, time.Since(began).Seconds())
}

func (f *fleet) countLed(most int) (sum int) {
	for _, label := range f.live {
		led := 0
		for _, e := range f.replicas[label].Snapshot().Elections {
			if e.Status == simba.StatusLeader {
				led++
			}
		}
		sum += min(led, most)
	}
	return sum
}

func (f *fleet) coldStart() {
	f.join(fleetSize)
	f.await("seconds to spread: cold start", fleetJobs/fleetSize)
	f.sleepUntil(troubleTime - 10*time.Second)
}

func (f *fleet) startGradually() {
	for range fleetSize {
		time.Sleep(time.Second)
		f.join(1)
	}
	f.await("seconds to spread: cold start", fleetJobs/fleetSize)
}

func (f *fleet) finish() { f.sleepUntil(troubleTime + 150*time.Second) }

func (f *fleet) grow() {
	for n := 1; n <= 3; n++ {
		f.sleepUntil(time.Duration(n)*time.Minute + 15*time.Second)
		f.join(1)
		f.await(fmt.Sprint("seconds to spread: replica ", n), fleetJobs/n)
	}
	f.finish()
}

func (f *fleet) idle() {
	f.coldStart()
	addCalls := func(sign float64) {
		for _, link := range f.links {
			for kind, calls := range link.ledger.measures() {
				f.ledger.add(kind+" of an idle set", sign*calls)
			}
		}
	}
	addCalls(-1)
	f.sleepUntil(endTime)
	addCalls(1)
}

func (f *fleet) deploy() {
	f.coldStart()
	for range 2 {
		f.join(fleetSize / 2)
		time.Sleep(13 * time.Second)
		for range fleetSize / 2 {
			f.stop(f.takeOldest())
		}
		f.await("seconds to resume: after Close", fleetJobs)
	}
	f.finish()
}

// crash cuts one replica off until shortly before the end.
func (f *fleet) crash() {
	f.coldStart()
	f.links[f.takeOldest()].stall(2 * time.Minute)
	f.await("seconds to resume: after a crash", fleetJobs)
	f.finish()
}

// outage lasts until 18 s after a tick, and longer for one replica.
func (f *fleet) outage() {
	f.coldStart()
	f.links[f.takeOldest()].stall(2 * time.Minute)
	for _, label := range f.live {
		f.links[label].stall(28 * time.Second)
	}
	f.await("seconds of an outage", fleetJobs)
	f.finish()
}

// breakDuringOutage has one tick, which only the healthy replicas can complete.
func (f *fleet) breakDuringOutage() {
	f.broken = "r1"
	f.outageAtOneTick()
}

func (f *fleet) failOnceAfterOutage() {
	f.failsOnce = true
	f.outageAtOneTick()
}

func (f *fleet) outageAtOneTick() {
	f.coldStart()
	f.sleepUntil(troubleTime - 5*time.Second)
	for _, link := range f.links {
		link.stall(20 * time.Second)
	}
	f.sleepUntil(troubleTime + 59*time.Second)
}

// stepDown moves some jobs between their runs, and counts those that the set moves back.
func (f *fleet) stepDown() {
	f.coldStart()
	store, disconnect := f.connect(nil)
	defer disconnect()
	operator := jobs.New(store, simba.WithClock(f.clock), simba.WithLogger(slog.New(slog.DiscardHandler)))
	for i, entry := range jobNames("set", fleetJobs)[fleetJobs-4:] {
		name := "reports." + entry
		f.sleepUntil(troubleTime + time.Duration(i)*time.Minute + runTime + time.Second)
		former := must(operator.StepDown(context.Background(), name, 0))
		time.Sleep(35 * time.Second)
		if must(f.monitor.Holders(context.Background(), name))[0].Session == former.Session {
			f.ledger.add("step-downs undone", 1)
		}
	}
}
