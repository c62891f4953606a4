package simbatest

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"strings"
	"time"
	"unicode"
)

// target is an effect at which the sweep places faults.
type target struct {
	base     plan // without faults
	kind     string
	skip     int // the number of earlier effects of that kind
	at       time.Duration
	endless  bool // effects of its kind never end
	priority priority
	turn     int  // its place among the targets of the same kind and priority
	required bool // it gets each fault, even beyond the budget
	tried    int  // the number of faults that have hit it
}

// priority says which targets get faults first, the lowest first.
type priority int

const (
	firstOfKind priority = iota
	lastOfKind
	newAction // so that one run of a job comes before its repetitions
	repetition
)

// targetsOf returns a target for each effect that the survey of a plan has found.
func targetsOf(base plan, effects []surveyedEffect) []target {
	if len(effects) == 0 {
		return nil
	}
	base.survey = false
	base.late.wait = 0 // the step counts effects from the start
	base.work = effects[len(effects)-1].at - effects[0].at
	var targets []target
	counts := make(map[string]int)
	described := make(map[string]bool)
	for _, e := range effects {
		kind := kindName(e.what)
		next := target{base: base, kind: kind, skip: counts[kind], at: e.at, endless: e.endless, priority: newAction}
		if described[actionName(e.what)] {
			next.priority = repetition
		}
		targets = append(targets, next)
		counts[kind]++
		described[actionName(e.what)] = true
	}
	for i, t := range targets {
		if t.skip == 0 {
			targets[i].priority = firstOfKind
		} else if t.skip == counts[t.kind]-1 {
			targets[i].priority = lastOfKind
		}
	}
	return targets
}

// actionName returns a description without the numbers after "=". So writes of different rows are
// different actions, but the increments of one counter are not.
func actionName(what string) string {
	subject, value, _ := strings.Cut(what, "=")
	return subject + strings.Join(strings.FieldsFunc(value, unicode.IsDigit), "")
}

// with returns the plan that has this fault at the target.
func (t target) with(fault step) plan {
	fault.leases = 2
	fault.skip = t.skip
	fault.aim = aim{set: true, kind: t.kind, at: t.at}
	p := t.base
	p.steps = []step{fault}
	return p
}

// rank sorts targets, the most important first, and always in the same way. Within a priority the
// kinds take turns, so that a frequent kind does not displace the others.
func rank(targets []target) {
	type group struct {
		kind     string
		priority priority
	}
	sizes := make(map[group]int)
	for _, i := range rand.New(rand.NewPCG(1, 1)).Perm(len(targets)) {
		g := group{targets[i].kind, targets[i].priority}
		targets[i].turn = sizes[g]
		sizes[g]++
	}
	slices.SortStableFunc(targets, func(a, b target) int {
		return cmp.Or(cmp.Compare(a.priority, b.priority), cmp.Compare(a.turn, b.turn))
	})
}

// probe is one run of a sweep.
type probe struct {
	*target
	fault singleFault
}

// probesOf returns each fault at each target, in the order in which a sweep tries them. Required
// targets come early, because they use up the budget too.
func probesOf(targets []target, faults []singleFault) []probe {
	var probes []probe
	for _, fault := range faults {
		for i := range targets {
			probes = append(probes, probe{&targets[i], fault})
		}
	}
	stage := func(p probe) priority {
		if p.required {
			return min(p.priority, lastOfKind)
		}
		return p.priority
	}
	place := func(p probe) int { return (p.turn + 1) * p.fault.spacing }
	slices.SortStableFunc(probes, func(a, b probe) int {
		return cmp.Or(cmp.Compare(stage(a), stage(b)), cmp.Compare(place(a), place(b)))
	})
	return probes
}
