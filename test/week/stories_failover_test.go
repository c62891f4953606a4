package week_test

import (
	"fmt"
	"testing"
	"time"
)

// TestFailovers has a week for each event at the server. On three nights, the tick comes before,
// during and after the outage.
func TestFailovers(t *testing.T) {
	for _, kind := range []serverEvent{cleanRestart, durableCrash, switchover, promotion, restore, emptyRestart} {
		for _, restarts := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s, restarts=%t", kind, restarts), func(t *testing.T) {
				plan := week{Lease: time.Minute, Drain: 10 * time.Second, Frequent: 3}
				for night, offset := range []time.Duration{40 * time.Second, -50 * time.Second, -110 * time.Second} {
					at := time.Duration(night+1)*day + reportHour + offset
					plan.Events = append(plan.Events, failover{at, 70 * time.Second, kind, time.Minute, restarts})
				}
				checkStory(t, plan)
			})
		}
	}
}

func TestFailoverStories(t *testing.T) {
	const tuesdayNight = day + reportHour
	for name, events := range map[string][]event{
		"leaders write lost pauses back": {
			pause{At: day, For: day, Job: "report"}, pause{At: day, For: day, Job: "orders"},
			failover{At: day + time.Minute, For: 5 * time.Second, Kind: promotion, Lag: 2 * time.Minute},
		},
		"pauses outlast the sessions that have seen them": {
			pause{At: tuesdayNight - 2*time.Minute, For: day, Job: "report"},
			pause{At: tuesdayNight - 2*time.Minute, For: day, Job: "outbox"},
			failover{At: tuesdayNight - time.Minute, For: 3 * time.Minute, Kind: restore, Lag: 2 * time.Minute},
		},
		"locks are lost during long work": {
			heavyLoad{tuesdayNight - 10*time.Second, 20}, burst{tuesdayNight},
			failover{At: tuesdayNight + 500*time.Millisecond, Kind: promotion, Lag: 4 * time.Second},
		},
		"a leader confirms a pause again after a loss": {
			pause{At: day, For: 2 * day, Job: "report"},
			failover{At: day + 25*time.Second, For: time.Second, Kind: restore, Lag: 26 * time.Second},
		},
		"a loss comes between the writes that begin a tick": {
			failover{At: tuesdayNight + 7*time.Millisecond, For: time.Second, Kind: promotion, Lag: time.Second},
			crash{At: tuesdayNight + 30*time.Second, Machine: everyMachine},
		},
		"a lost resume brings the pause back": {
			pause{At: time.Hour, For: day - time.Hour, Job: "report"},
			failover{At: day + time.Minute, For: 5 * time.Second, Kind: promotion, Lag: 2 * time.Minute},
		},
	} {
		t.Run(name, func(t *testing.T) { checkStory(t, week{Lease: time.Minute, Events: events}) })
	}
}

// In each story, a tick still needs its run when the store comes back empty.
func TestEmptyStoreStories(t *testing.T) {
	const night = day + reportHour
	aroundTick := failover{At: night - 10*time.Second, For: 2 * time.Minute, Kind: emptyRestart}
	for name, events := range map[string][]event{
		"the leaders of paused jobs crash": {
			pause{At: night - time.Minute, For: time.Hour, Job: "report"},
			pause{At: night - time.Minute, For: time.Hour, Job: "exports.0"},
			pause{At: night - time.Minute, For: time.Hour, Job: "stock"},
			failover{At: night + 3*time.Minute, For: time.Minute, Kind: emptyRestart},
			crash{At: night + 3*time.Minute, For: 5 * time.Minute, Machine: 0},
			crash{At: night + 3*time.Minute, For: 5 * time.Minute, Machine: 1},
		},
		"an outage follows": {
			aroundTick,
			outage{At: night + 2*time.Minute, For: 5 * time.Minute, Machine: everyMachine, Fault: refuses},
		},
		"a second loss comes before grants resume": {
			doubleLoss{First: aroundTick, After: 50 * time.Second, For: time.Minute, Empty: true},
		},
		"a second loss removes what was written back": {
			pause{At: night - time.Minute, For: time.Hour, Job: "report"},
			doubleLoss{First: aroundTick, After: 70 * time.Second, For: time.Minute},
		},
	} {
		t.Run(name, func(t *testing.T) { checkStory(t, week{Lease: time.Minute, Events: events}) })
	}
}

// The sessions end while a renewal is under way, so its failure is never seen.
func TestFailoverWithShortRenewInterval(t *testing.T) {
	checkStory(t, week{Lease: time.Minute, Renew: 10 * time.Second, Margin: time.Second, Events: []event{
		failover{At: day + reportHour - 25*time.Second, For: 2 * time.Minute, Kind: promotion, Lag: time.Second},
	}})
}

// The pause that is written back equals the last one that the leader has read, before it confirmed it.
func TestConfirmationThatWasNeverRead(t *testing.T) {
	checkStory(t, week{Seed: 1, Lease: 152972 * time.Millisecond, Renew: 13455 * time.Millisecond, Events: []event{
		failover{At: 202463252 * time.Millisecond, For: 18471 * time.Millisecond, Kind: promotion, Lag: 47568 * time.Millisecond},
		pause{At: 202455026 * time.Millisecond, For: day, Job: "report"},
	}})
}

func checkStory(t *testing.T, plan week) {
	if l := liveInBubble(t, plan, newMemoryStore); len(l.failures) > 0 {
		t.Error(verdict{l})
	}
}
