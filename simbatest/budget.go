package simbatest

import (
	"flag"
	"strconv"
	"testing"
	"time"
)

const (
	// defaultCases is rapid's number of cases without flags.
	defaultCases = 100

	// Work that ends gets each fault at each effect, if it has at most this number of effects.
	// Beside effects that never end, each run costs more, so the limit is lower.
	maxFinite              = 100
	maxFiniteBesideEndless = 60

	// openingUnits is what a sweep may spend before the first of rapid's cases.
	openingUnits = 5
)

// budget limits a sweep. It counts work and not time, so each machine makes the same runs. Its
// unit is the estimated work of one of rapid's cases.
//
// The runs of a sweep are the same with each seed. If the setup draws values, they all use one
// draw. A job beside a poller gets each fault at each effect if it ends within 60 effects and five
// minutes. -short has a tenth of the units, and 20 of rapid's cases.
type budget struct {
	units int
	// surveyed is the number of effects above which a service may count as endless.
	surveyed int

	// These targets get each fault, whatever that costs:
	first  int  // this number of the most important ones
	finite bool // those of work that ends

	unpausedStatements bool      // see [plan]
	start              time.Time // no case begins before it; see [resource.TooEarly]
}

// beginning returns the virtual time at which a case begins, or zero for that of synctest.
func (b budget) beginning(late lateStart) time.Time {
	if late.at.After(b.start) {
		return late.at
	}
	return b.start
}

// budgetOfFlags returns the budget for -rapid.checks and -short.
func budgetOfFlags() budget {
	checks, _ := strconv.Atoi(flag.Lookup("rapid.checks").Value.String())
	return newBudget(checks, testing.Short())
}

func newBudget(checks int, short bool) budget {
	if short {
		cases := checks / 5 // as in rapid
		return budget{units: cases / 2, surveyed: min(cases/2, maxFinite)}
	}
	b := budget{units: checks, surveyed: maxFinite, finite: true}
	if checks > defaultCases {
		b.first = checks
	}
	return b
}

// require marks the targets that get each fault. They must be in the order of [rank].
func (b budget) require(targets []target) {
	finite := 0
	for _, t := range targets {
		if !t.endless {
			finite++
		}
	}
	limit := maxFinite
	if finite < len(targets) {
		limit = maxFiniteBesideEndless
	}
	left := 2*limit - finite // beyond the limit, the number falls gradually
	for i, t := range targets {
		targets[i].required = i < b.first
		if b.finite && !t.endless && left > 0 {
			targets[i].required = true
			left--
		}
	}
}
