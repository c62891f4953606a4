package job

import (
	"fmt"
	"time"

	"github.com/simba-go/simba/internal/wait/backoff"
)

// Deaths counts the runs of a job whose process has died during the run. The job may be the cause,
// for example by using up the memory, and quick retries would then kill one replica after another.
//
// It is a stored format.
type Deaths struct {
	InRow  int `json:"row,omitempty"`    // since the last run that has returned, across ticks
	Total  int `json:"total,omitempty"`  // for the current tick or request
	Before int `json:"before,omitempty"` // for earlier ticks, since one had a success or no death
}

// After repeated deaths, a job gets the attempts and pauses that Reliable gives a nightly one. The
// longest pause, 320 s, outlasts the kubelet's longest back-off, so one replica is down at a time.
// That holds for each job by itself: several fatal jobs can take down as many replicas.
const (
	suspiciousDeaths  = 3
	maxDeaths         = 8
	firstDeathPause   = 40 * time.Second
	longestDeathPause = 320 * time.Second
)

// ShutdownNotice is the time after which a process that shuts down records that fact for a run, so
// that a kill is no death. Runs that stop promptly thus cost no write, which could delay their
// results. A kill that comes earlier still counts.
const ShutdownNotice = 500 * time.Millisecond

// Add returns the counts after a further death.
func (d Deaths) Add() Deaths { return Deaths{d.InRow + 1, d.Total + 1, d.Before} }

// NextTick returns the counts at the beginning of a tick.
func (d Deaths) NextTick() Deaths {
	if d.Total == 0 {
		return Deaths{InRow: d.InRow}
	}
	return Deaths{InRow: d.InRow, Before: d.Before + d.Total}
}

// Suspicious returns the number of deaths if the job may be their cause, and otherwise 0.
// An error does not end that count, because a run may either time out or use up the memory first.
func (d Deaths) Suspicious() int {
	if n := max(d.InRow, d.Before+d.Total); n >= suspiciousDeaths {
		return n
	}
	return 0
}

// AreTooMany reports whether the tick or request must be given up.
func (d Deaths) AreTooMany() bool { return d.Total >= maxDeaths }

// Pause returns the least time from the notice of the last death to the next run of the job name.
// It differs by name, so that a healthy job that has died with the fatal one gets away from it.
func (d Deaths) Pause(name string) time.Duration {
	n := d.Suspicious()
	if n == 0 || d.InRow == 0 { // a run that has returned gets the usual back-off
		return 0
	}
	doublings := min(n-suspiciousDeaths, MaxDoublings)
	return backoff.Pause(firstDeathPause, longestDeathPause, doublings) + share(firstDeathPause, name, n)
}

// Explain returns the error for a run without a result. That is usual, unless d is suspicious.
func (d Deaths) Explain(usual error) error {
	if n := d.Suspicious(); n > 0 {
		return fmt.Errorf("the job may be what kills its process: %d of its runs have died", n)
	}
	return usual
}
