package week_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"
)

// The times of a story, from Monday at midnight.
const (
	firstEvent  = 2 * time.Minute
	lastEvent   = 26 * time.Minute
	lastCounted = 40 * time.Minute // later ticks have too little time for a run
	storyEnd    = 47 * time.Minute
)

// dice draws a story. Unlike rapid, whose version may differ, it draws the same one on each commit.
type dice struct {
	*rand.Rand
	drawn []periodicJob
}

func pick[T any](d *dice, values ...T) T { return values[d.IntN(len(values))] }

func (d *dice) oneIn(n int) bool { return d.IntN(n) == 0 }

func (d *dice) upTo(most time.Duration) time.Duration {
	return time.Duration(d.Int64N(int64(most))).Truncate(time.Millisecond)
}

// moment draws the time of an event. Most are near a tick, or in the time of its jitter and its run.
func (d *dice) moment() time.Duration {
	at := firstEvent + d.upTo(lastEvent-firstEvent)
	if len(d.drawn) == 0 || d.oneIn(3) {
		return at
	}
	j := pick(d, d.drawn...)
	from := time.Duration(j.From) * time.Minute
	tick := from + max(at-from, 0).Truncate(j.period())
	if tick < firstEvent || tick > lastEvent {
		return at
	}
	if d.oneIn(2) {
		return tick + d.upTo(j.period()/6)
	}
	spread := pick(d, 40*time.Millisecond, 10*time.Second, time.Minute)
	return tick - spread/2 + d.upTo(spread)
}

// drawStory returns a few parts. Small stories are cheap, and a gain in them rarely hides a loss.
func drawStory(seed uint64) []part {
	d := &dice{Rand: rand.New(rand.NewPCG(seed, 0))}
	var parts []part
	size := pick(d, 1, 1, 2, 3)
	if size > 1 {
		parts = append(parts, replicaCount(size))
	}
	switch kind := pick(d, "plain", "plain", "entry", "entry", "entry", "partitioned", "requests", "requests"); kind {
	case "requests":
		parts = append(parts, d.requests())
		if d.oneIn(2) {
			parts = append(parts, workers{Partitions: pick(d, 0, 4)})
		}
	default:
		parts = append(parts, d.jobs(jobKind(kind))...)
	}
	for range 1 + d.IntN(3) {
		parts = append(parts, d.incident(size))
	}
	return parts
}

func (d *dice) requests() requests {
	r := requests{Call: pick(d, callOnce, callLock, callPermit, callAllow, callWait), Callers: 1 + d.IntN(3)}
	if d.oneIn(4) {
		r.Timeout = 3 * time.Second
	}
	return r
}

// jobs draws jobs of one kind, and the commands of their operator.
func (d *dice) jobs(kind jobKind) (parts []part) {
	var names []string
	areTogether := d.oneIn(3)
	options := pick(d, []string{""}, []string{""}, []string{"Jitter"}, []string{"LimitRuns"},
		[]string{"", "Reliable"}, []string{"", "Reliable", "Jitter", "LimitRuns", "Drain"})
	for i := range 1 + d.IntN(4) {
		j := periodicJob{Name: fmt.Sprint("job", i), Kind: kind, Every: pick(d, 1, 5, 5, 10, 15, 20, 30)}
		if !areTogether {
			j.From = d.IntN(j.Every)
		}
		period := time.Duration(j.Every) * time.Minute
		j.Takes = pick(d, 10*time.Millisecond, time.Second, 5*time.Second, 40*time.Second, period*6/10)
		if j.Option = pick(d, options...); j.Option == "Reliable" && d.oneIn(2) {
			j.Takes = period * 6 / 10 // a batch, which most incidents interrupt
		}
		if kind == setEntry {
			j.Name = setName + "." + j.Name
		}
		switch {
		case kind == setEntry && i > 0 && d.oneIn(3):
			j.Comes = max(d.moment(), d.moment())
		case kind == setEntry && i > 0 && d.oneIn(5):
			j.Goes = d.moment()
		default:
			names = append(names, j.Name)
		}
		if parts, d.drawn = append(parts, j), append(d.drawn, j); kind == partitioned {
			break
		}
	}
	if d.oneIn(2) {
		parts = append(parts, d.commands(names, kind == setEntry)...)
	}
	return parts
}

// commands draws pauses and resumes in any order, or a pause of the set whose jobs resume one by one.
func (d *dice) commands(names []string, isSet bool) (parts []part) {
	var commands []command
	if isSet && d.oneIn(3) {
		commands = append(commands, command{Pauses: true, Name: setName})
		for _, name := range names {
			commands = append(commands, command{Name: name})
		}
	} else {
		if isSet {
			names = append(names, setName, setName)
		}
		for i := range 2 + d.IntN(4) {
			commands = append(commands, command{Pauses: i == 0 || d.oneIn(4), Name: pick(d, names...)})
		}
	}
	times := make([]time.Duration, len(commands))
	for i := range times {
		times[i] = min(d.moment(), d.moment()) // leaves time for the consequences
	}
	slices.Sort(times)
	for i, c := range commands {
		c.At = times[i]
		parts = append(parts, c)
	}
	if d.oneIn(3) { // the commands must outlast a loss
		at, kind := times[len(times)-1]+d.upTo(3*time.Minute), pick(d, emptyRestart, restore)
		parts = append(parts, incident{d.failover(at, kind)})
	}
	return parts
}

func (d *dice) incident(size int) part {
	at, machine := d.moment(), pick(d, d.IntN(size), everyMachine)
	short, long := d.upTo(pick(d, 5*time.Second, 40*time.Second, 3*time.Minute)), d.upTo(15*time.Minute)
	switch pick(d, "deployment", "deployment", "crash", "downtime", "downtime", "brief", "outage", "failover", "failover", "defect") {
	case "deployment":
		return incident{deployment{At: at, Gap: d.upTo(10 * time.Second), Surge: d.oneIn(2)}}
	case "crash":
		return incident{crash{At: at, For: short, Machine: machine}}
	case "downtime":
		return downtime{At: at, For: pick(d, short, long)}
	case "brief":
		return downtime{At: at, For: long, WakesFor: 2*time.Second + d.upTo(25*time.Second)}
	case "outage":
		o := outage{At: at, For: short, Machine: machine, Fault: pick(d, refuses, hangs, losesAnswers, isSlow)}
		if o.Fault == isSlow {
			o.Latency = d.upTo(3 * time.Second)
		}
		return incident{o}
	case "defect":
		return incident{defect{At: at, For: short, Machine: machine}}
	}
	kind := pick(d, cleanRestart, durableCrash, switchover, switchover, promotion, restore, emptyRestart, emptyRestart)
	return incident{d.failover(at, kind)}
}

func (d *dice) failover(at time.Duration, kind serverEvent) failover {
	down := pick(d, d.upTo(5*time.Second), 30*time.Second, d.upTo(3*time.Minute))
	f := failover{At: at, For: down, Kind: kind, Restarts: d.oneIn(6)}
	if kind.hasSnapshot() {
		f.Lag = d.upTo(pick(d, 5*time.Second, 2*time.Minute))
	}
	return f
}
