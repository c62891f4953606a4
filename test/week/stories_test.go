package week_test

import (
	"errors"
	"testing"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/internal/testkit/testtier"
)

// TestStories runs fixed weeks, for situations that must not depend on the draw.
func TestStories(t *testing.T) { checkStories(t, "memory") }

func TestStoriesOnOtherStores(t *testing.T) {
	testtier.Long(t)
	for store := range stores {
		if store != "memory" {
			t.Run(store, func(t *testing.T) { checkStories(t, store) })
		}
	}
}

func checkStories(t *testing.T, store string) {
	const tuesdayNight = day + reportHour
	deploy := deployment{At: tuesdayNight + 10*time.Second, Gap: 5 * time.Second}
	for name, plan := range map[string]week{
		"a deployment lets the report finish": {Lease: simba.DefaultLease, Drain: time.Hour, Events: []event{deploy}},
		"a deployment stops the report":       {Lease: time.Minute, Events: []event{deploy}},
		"a deployment follows a resignation": {Lease: time.Minute, Events: []event{
			resignation{day}, deployment{At: tuesdayNight + time.Second},
		}},
		"a deployment lets workers finish": {Lease: time.Minute, Drain: time.Hour, Workers: true, Events: []event{deploy}},
		"a deployment stops the report between invoices": {
			Lease: time.Minute, Drain: time.Hour, StopsEarly: true, Events: []event{deploy},
		},
		"a step-down stops a worker between invoices": {
			Lease: time.Minute, Drain: time.Hour, StopsEarly: true, Workers: true,
			Events: []event{stepDown{tuesdayNight + time.Second, "report"}},
		},
		"a step-down stops a worker that hangs": {Lease: time.Minute, Workers: true, Events: []event{
			hang{tuesdayNight - time.Second, 5 * time.Minute}, stepDown{tuesdayNight + 45*time.Second, "report"},
		}},
		"work deadlocks, also during a deployment": {Lease: time.Minute, Drain: time.Hour, Events: []event{
			deadlock{reportHour - time.Second, 5 * time.Minute, "invoices"},
			deadlock{reportHour - time.Second, 5 * time.Minute, "stock:0"},
			deadlock{tuesdayNight - time.Second, 5 * time.Minute, "invoices"}, deploy,
		}},
		"an export deadlocks beyond its timeout": {Lease: time.Minute, Events: []event{
			deadlock{reportHour - time.Second, exportTimeout, "exports.0"},
		}},
		"work without a watchdog deadlocks": {Lease: time.Minute, Unwatched: 100, Events: []event{
			deadlock{reportHour - time.Second, exportTimeout, "exports.0"},
			deadlock{tuesdayNight - time.Second, 5 * time.Minute, "invoices"}, deploy,
		}},
		"each machine has a full disk for a day": {Lease: time.Minute, Events: []event{
			defect{0, day, 0}, defect{day, day, 1}, defect{2 * day, day, 2},
		}},
		"all crash during a run of a plain schedule": {Lease: time.Minute, Events: []event{
			crash{At: tuesdayNight + 10*time.Second, Machine: everyMachine},
		}},
		"each machine loses the store during long work": {Lease: simba.DefaultLease, Events: []event{
			heavyLoad{tuesdayNight - time.Second, 5},
			outage{At: tuesdayNight + time.Second, For: 30 * time.Second, Machine: 0, Fault: hangs},
			outage{At: tuesdayNight + 40*time.Second, For: 30 * time.Second, Machine: 1, Fault: refuses},
			outage{At: tuesdayNight + 80*time.Second, For: 30 * time.Second, Machine: 2, Fault: losesAnswers},
		}},
		"an export is removed and added again during its run": {Lease: time.Minute, Events: []event{
			heavyLoad{tuesdayNight - time.Second, 20},
			exportTime{At: tuesdayNight, Minute: noExport}, exportTime{At: tuesdayNight + 40*time.Second, Minute: 2},
		}},
		"all are down at the tick of a plain schedule": {Lease: time.Minute, Events: []event{
			crash{At: tuesdayNight - 10*time.Second, For: time.Minute, Machine: everyMachine},
		}},
		"each attempt of a night fails": {Lease: time.Minute, Events: []event{defect{day, day, everyMachine}}},
		"all are down for long": {Lease: time.Minute, Events: []event{
			crash{At: tuesdayNight - 10*time.Second, For: 5 * time.Minute, Machine: everyMachine},
		}},
		"work hangs, and the senders give up": {
			Lease: time.Minute, Drain: 15 * time.Second, Patience: 5 * time.Second,
			Events: []event{hang{tuesdayNight - time.Second, exportTimeout + time.Minute}},
		},
		"a task recovers on an earlier message than the one that has failed": {Lease: 2 * time.Minute, Events: []event{
			poison{At: tuesdayNight - 20*time.Second, For: 3 * time.Minute, Machine: everyMachine},
			rewind{tuesdayNight + 23*time.Second, "outbox", 1},
			hang{tuesdayNight + 43*time.Second, 273 * time.Second},
			heavyLoad{tuesdayNight + 2*time.Minute, 20},
		}},
		"a burst meets a slow store": {Lease: time.Minute, Frequent: 12, Events: []event{
			burst{day}, outage{At: day, For: 90 * time.Second, Machine: everyMachine, Fault: isSlow, Latency: 6 * time.Second},
		}},
		"a removed export returns after its last run has crashed": {Lease: time.Minute, Events: []event{
			heavyLoad{tuesdayNight - time.Second, 20}, exportTime{At: tuesdayNight + time.Second, Minute: noExport},
			crash{At: tuesdayNight + time.Minute, Machine: everyMachine}, exportTime{At: 3 * day},
		}},
		"exports wait for their limit during a deployment, a pause and a crash": {Lease: time.Minute, Limit: 1, Events: []event{
			heavyLoad{tuesdayNight - time.Second, 20}, deploy, pause{At: tuesdayNight + time.Minute, For: time.Hour, Job: "exports.0"},
			crash{At: tuesdayNight + 3*time.Minute, Machine: everyMachine},
		}},
		"exports are removed while they wait for their limit": {Lease: 5 * time.Minute, Limit: 1, Events: []event{
			heavyLoad{tuesdayNight - time.Second, 20},
			exportTime{At: tuesdayNight + time.Second, Customer: 0, Minute: noExport},
			exportTime{At: tuesdayNight + 2*time.Second, Customer: 1, Minute: noExport},
			exportTime{At: tuesdayNight + 3*time.Second, Customer: 2, Minute: noExport},
		}},
		"the time of a paused export changes twice": {Lease: time.Minute, Events: []event{
			exportTime{At: time.Hour, Minute: 2}, pause{At: day, For: 2 * day, Job: "exports.0"}, exportTime{At: 3*day - time.Hour},
		}},
		"the time of an export changes twice during its run": {Lease: time.Minute, Events: []event{
			heavyLoad{tuesdayNight - time.Second, 20},
			exportTime{At: tuesdayNight + time.Second, Minute: 1}, exportTime{At: tuesdayNight + 70*time.Second},
		}},
		"a requested run fails after a long pause": {Lease: time.Minute, Events: []event{
			defect{day, 2 * day, everyMachine}, heavyLoad{tuesdayNight - time.Second, 5}, rerun{At: tuesdayNight + time.Second, DaysBack: 3},
			pause{At: tuesdayNight + 2*time.Second, For: 10 * time.Hour, Job: "report"},
		}},
		"a tick waits for a requested run, and then fails": {Lease: time.Minute, Events: []event{
			rerun{At: tuesdayNight - 7*time.Second, DaysBack: 3}, rerun{At: tuesdayNight - 3*time.Second, DaysBack: 3},
			defect{tuesdayNight + 75*time.Second, 3 * time.Hour, everyMachine},
		}},
		"an operator uses each command": {Lease: time.Minute, Drain: time.Hour, Events: []event{
			stepDown{tuesdayNight + 10*time.Second, "report"},
			pause{At: 2 * day, For: 2 * day, Job: "report"},
			rerun{At: 5 * day, DaysBack: 2}, rerun{At: 5 * day, DaysBack: 3}, cancellation{5*day + 50*time.Second},
			rewind{6 * day, "outbox", 2}, forget{At: 6 * day}, forget{At: 6*day + time.Hour, All: true},
		}},
	} {
		t.Run(name, func(t *testing.T) {
			l := liveInBubble(t, plan, stores[store])
			if len(l.failures) > 0 {
				t.Error(verdict{l})
			}
			stoppedEarly := func(r *run) bool { return errors.Is(r.err, simba.ErrHandover) && !r.cancelled }
			if plan.StopsEarly && len(filter(l.runs, stoppedEarly)) == 0 {
				t.Error("no run has stopped between two invoices")
			}
		})
	}
}
