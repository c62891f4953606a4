package week_test

import (
	"maps"
	"time"
)

// intent has the pauses that the operator wants. A job is paused while it has its own pause, or that
// of the set holds it. The set's pause also holds each job that comes while it holds a different one.
type intent struct {
	own, held map[string]bool
	history   []pausedJobs
}

type pausedJobs struct {
	since time.Duration
	names map[string]bool
}

func newIntent() intent { return intent{own: make(map[string]bool), held: make(map[string]bool)} }

func (in *intent) pause(name string, all []periodicJob, now time.Duration) {
	for _, j := range all {
		if j.Name == name {
			in.own[name] = true
		} else if name == setName && j.existsAt(now) {
			in.held[j.Name] = true
		}
	}
	in.record(now)
}

func (in *intent) resume(name string, now time.Duration) {
	if name == setName {
		clear(in.held)
	}
	delete(in.own, name)
	delete(in.held, name)
	in.record(now)
}

func (in *intent) edit(j periodicJob, now time.Duration) {
	if delete(in.held, j.Name); j.existsAt(now) && len(in.held) > 0 {
		in.held[j.Name] = true
	}
	in.record(now)
}

func (in *intent) record(now time.Duration) {
	names := maps.Clone(in.own)
	maps.Copy(names, in.held)
	in.history = append(in.history, pausedJobs{now, names})
}

// freeAt returns the first time from at on at which a job is not paused, or storyEnd.
func (in *intent) freeAt(name string, at time.Duration) time.Duration {
	isPaused := false
	for _, change := range in.history {
		if change.since > at && !isPaused {
			break
		}
		at, isPaused = max(at, change.since), change.names[name]
	}
	if isPaused {
		return storyEnd
	}
	return at
}
