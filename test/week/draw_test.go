package week_test

import (
	"slices"
	"time"

	"pgregory.net/rapid"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/term"
)

// drawWeek draws a few incidents. The events of an incident come within three minutes, so that they
// meet each other, and most incidents meet the nightly report.
func drawWeek(t *rapid.T) week {
	// The default lease makes a week four times as expensive.
	w := week{
		Seed:  rapid.Uint64().Draw(t, "seed"),
		Lease: oneOf(t, "lease", append(slices.Repeat([]time.Duration{2 * time.Minute}, 7), simba.DefaultLease)...),
		Drain: oneOf(t, "drain", 10*time.Minute, 10*time.Minute, 3*time.Second, 0),

		Patience: oneOf(t, "patience", 0, 0, 5*time.Second, 30*time.Second),
		Frequent: oneOf(t, "frequent", 0, 0, 2, 2, 2, 12),
		Limit:    oneOf(t, "limit", 0, 0, 1, 2),
	}
	// Above a limit of 6, one turn takes several permits. Above 16, one read does not cover them all.
	if w.Limit == 2 && w.Seed%3 > 0 {
		w.Limit = []int{7, 17}[w.Seed%3-1]
		w.Exports = w.Limit - 1
	}
	if rapid.Bool().Draw(t, "unusual timing") {
		drawTiming(t, &w)
	}
	incident := rapid.Custom(func(t *rapid.T) []event {
		at := time.Duration(rapid.IntRange(0, 6).Draw(t, "day")) * day
		if oneOf(t, "at night", true, true, false) {
			at += reportHour - beforeTick
		} else {
			at += between(t, "time", 0, 23*time.Hour)
		}
		events := rapid.SliceOfN(rapid.Custom(func(t *rapid.T) event {
			return drawEventAfter(t, at, w.Lease)
		}), 1, 5).Draw(t, "events")
		if factor := oneOf(t, "load", 1, 1, 1, 1, 5, 20); factor > 1 {
			events = append(events, heavyLoad{at, factor})
		}
		return events
	})
	for _, events := range rapid.SliceOfN(incident, 1, 6).Draw(t, "incidents") {
		w.Events = append(w.Events, events...)
	}
	if rapid.Bool().Draw(t, "deadlock") {
		w.Events = append(w.Events, drawDeadlock(t, w.Lease)...)
	}
	w.Unwatched = oneOf(t, "unwatched", 0, 0, 50, 100)
	w.Workers = rapid.Bool().Draw(t, "workers")
	w.StopsEarly = rapid.Bool().Draw(t, "stops early")
	if rapid.Bool().Draw(t, "resignation") {
		w.Events = append(w.Events, resignation{between(t, "time", time.Hour, 2*day)})
	}
	return w
}

// drawDeadlock draws a deadlock at night. With a deployment, it meets a drain or a Close.
func drawDeadlock(t *rapid.T, lease time.Duration) []event {
	at := time.Duration(rapid.IntRange(0, 6).Draw(t, "day"))*day + reportHour - time.Second
	job := oneOf(t, "job", "invoices", "invoices", "cleanup", "exports.0", "stock:0", "outbox", "orders:0", "webhooks")
	events := []event{deadlock{at, between(t, "length", time.Second, 3*lease), job}}
	if rapid.Bool().Draw(t, "deployment") {
		events = append(events, deployment{At: at + between(t, "offset", 0, time.Minute), First: oneOf(t, "first", 0, 1, 2)})
	}
	return events
}

// drawFailovers draws up to three failovers. Most are at night, and the tick comes before, during
// or after their outage.
func drawFailovers(t *rapid.T, lease time.Duration) []event {
	return slices.Concat(rapid.SliceOfN(rapid.Custom(func(t *rapid.T) []event {
		f := failover{
			Kind:     oneOf(t, "kind", cleanRestart, durableCrash, switchover, promotion, promotion, restore, emptyRestart, emptyRestart),
			For:      between(t, "down", 0, oneOf(t, "longest", lease/4, 3*lease)),
			Lag:      between(t, "lag", 0, oneOf(t, "longest lag", 5*time.Second, time.Minute, 5*time.Minute)),
			Restarts: oneOf(t, "restarts", false, false, true),
		}
		f.At = time.Duration(evenly(t, "day", 7))*day + reportHour
		switch oneOf(t, "tick", "before", "before", "during", "during", "after", "none") {
		case "before":
			f.At += between(t, "offset", 0, oneOf(t, "spread", 20*time.Millisecond, f.Lag, 2*time.Minute))
		case "during":
			f.At -= between(t, "offset", 0, f.For)
		case "after":
			f.At -= f.For + between(t, "offset", 0, 2*lease)
		default:
			f.At += between(t, "time", time.Hour, 20*time.Hour)
		}
		return drawEventsAround(t, f, lease)
	}), 0, 3).Draw(t, "failovers")...)
}

// drawEventsAround returns a failover with what may meet it: a pause before it, and a second loss, a
// crash or a further outage while the replicas recover.
func drawEventsAround(t *rapid.T, f failover, lease time.Duration) []event {
	events := []event{f}
	if oneOf(t, "second loss", false, false, true) && (f.Kind.hasSnapshot() || f.Kind == emptyRestart) {
		after, down := between(t, "after", 0, 2*lease), between(t, "down", 0, oneOf(t, "longest", lease/4, 3*lease))
		events[0] = doubleLoss{f, after, down, rapid.Bool().Draw(t, "empty")}
	}
	if oneOf(t, "pause", false, false, true) {
		job := oneOf(t, "job", "report", "exports.0", "orders", "outbox")
		events = append(events, pause{f.At - between(t, "lead", 0, f.Lag), between(t, "length", 0, 2*day), job, false})
	}
	at, length := f.At+between(t, "offset", -lease, f.For+2*lease), between(t, "length", 0, 4*lease)
	switch machine := oneOf(t, "machine", 0, 1, 2, everyMachine); oneOf(t, "trouble", "none", "none", "crash", "outage") {
	case "crash":
		events = append(events, crash{at, length, machine})
	case "outage":
		events = append(events, outage{at, length, machine, oneOf(t, "fault", refuses, hangs), 0})
	}
	return events
}

// drawTiming draws any valid timing with a lease of up to five minutes, and a renew interval of at
// least a second. Short intervals are rare, because they are expensive.
func drawTiming(t *rapid.T, w *week) {
	const minute = time.Minute
	w.Lease = between(t, "lease", 4*time.Second, oneOf(t, "longest lease", 5*minute, 3*minute, 3*minute, minute))
	w.Renew = between(t, "renew interval", time.Second, w.Lease/2)
	w.Drift = oneOf(t, "drift", 0, 0.01, 0.1, 0.3, 0.49)
	spare := term.ClockBound{Drift: w.Drift}.LocalValidity(w.Lease) - time.Millisecond
	w.Renew = min(w.Renew, spare)
	w.Margin = between(t, "margin", 0, (spare-w.Renew)/oneOf[time.Duration](t, "part", 100, 1))
}

// drawEventAfter draws an event and its moment. Half of them aim at the milliseconds in which a run
// begins, or in which a result is recorded.
func drawEventAfter(t *rapid.T, start, lease time.Duration) event {
	const instant = 20 * time.Millisecond
	moment := oneOf(t, "moment", "any", "any", "any", "tick", "result", "result")
	if moment == "tick" {
		return drawEvent(t, start+beforeTick+between(t, "offset", -instant, instant), lease)
	}
	e := drawEvent(t, start+between(t, "offset", 0, oneOf(t, "spread", 90*time.Second, 3*time.Minute)), lease)
	switch e.(type) {
	case deployment, crash, outage, stepDown, rewind:
		if moment == "result" {
			return afterWork{between(t, "delay", 0, instant/2), e}
		}
	}
	return e
}

// beforeTick is when an incident at night begins.
const beforeTick = 30 * time.Second

func drawEvent(t *rapid.T, at, lease time.Duration) event {
	machine := func() int { return oneOf(t, "machine", 0, 1, 2, everyMachine) }
	length := func() time.Duration {
		return between(t, "length", time.Second, oneOf(t, "longest", 3*time.Minute, 2*day))
	}
	switch oneOf(t, "kind", "deployment", "deployment", "crash", "outage", "slow", "defect", "defect",
		"pause", "pause", "rerun", "rerun", "cancel", "stepdown", "rewind", "forget", "export", "export", "poison",
		"hang", "blackout", "burst") {
	case "deployment":
		gap := between(t, "gap", 0, 45*time.Second)
		return deployment{at, gap, oneOf(t, "first", 0, 1, 2), rapid.Bool().Draw(t, "surge")}
	case "crash":
		return crash{at, between(t, "down", 0, 2*lease), machine()}
	case "blackout":
		return crash{at, 2*lease + 2*time.Minute, everyMachine}
	case "hang":
		return hang{at, between(t, "length", 0, exportTimeout+2*time.Minute)}
	case "burst":
		return burst{at}
	case "outage":
		return outage{at, between(t, "down", 0, 3*lease), machine(), oneOf(t, "fault", refuses, hangs, losesAnswers), 0}
	case "slow":
		return outage{at, between(t, "slow", 0, 3*lease), machine(), isSlow, between(t, "latency", 0, lease/2)}
	case "defect":
		return defect{at, length(), machine()}
	case "pause":
		if rapid.Bool().Draw(t, "of a schedule") {
			job := oneOf(t, "job", "report", "report", "exports.0")
			return pause{at, length(), job, oneOf(t, "skip", false, false, true)}
		}
		return pause{at, length(), oneOf(t, "job", "orders", "outbox", "webhooks"), false}
	case "cancel":
		return cancellation{at}
	case "export":
		return exportTime{at, oneOf(t, "customer", 0, 0, 1), oneOf(t, "minute", 0, 1, 2, noExport)}
	case "poison":
		return poison{at, between(t, "length", 0, 2*lease), machine()}
	case "rerun":
		return rerun{at, oneOf(t, "days back", 1, 2, 3)}
	case "stepdown":
		return stepDown{at, oneOf(t, "job", "report", "report", "outbox", "orders:0")}
	case "rewind":
		return rewind{at, oneOf(t, "queue", queueNames...), oneOf(t, "messages", 1, 2, 3)}
	}
	return forget{at, rapid.Bool().Draw(t, "all")}
}

// oneOf draws one of the values with equal chances, and shrinks to the first.
func oneOf[T any](t *rapid.T, label string, values ...T) T {
	return values[evenly(t, label, int64(len(values)))]
}

// between draws whole milliseconds with equal chances.
func between(t *rapid.T, label string, least, most time.Duration) time.Duration {
	return least + time.Duration(evenly(t, label, (most-least).Milliseconds()+1))*time.Millisecond
}

// evenly draws a number below n. rapid prefers small integers, but its booleans are fair.
func evenly(t *rapid.T, label string, n int64) int64 {
	return rapid.Custom(func(t *rapid.T) (v int64) {
		limit := int64(1)
		for ; limit < 16*n; limit *= 2 {
			if v *= 2; rapid.Bool().Draw(t, "bit") {
				v++
			}
		}
		return v * n / limit
	}).Draw(t, label)
}
