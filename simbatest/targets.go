package simbatest

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"time"
)

// target is an effect at which the sweep places faults.
type target struct {
	base     plan // without faults
	kind     string
	skip     int // the number of earlier effects of that kind
	at       time.Duration
	priority priority
}

// priority says which targets to keep if there are too many, the lowest first.
type priority int

const (
	endOfKind      priority = iota // the first or the last of its kind
	newDescription                 // so that one run of a job comes before its repetitions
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
		next := target{base: base, kind: kind, skip: counts[kind], at: e.at, priority: newDescription}
		if described[e.what] {
			next.priority = repetition
		}
		targets = append(targets, next)
		counts[kind]++
		described[e.what] = true
	}
	for i, t := range targets {
		if t.skip == 0 || t.skip == counts[t.kind]-1 {
			targets[i].priority = endOfKind
		}
	}
	return targets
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

// sample returns at most budget targets, always the same ones, the earliest first. Within a
// priority the kinds take turns, so that a frequent kind does not displace the others.
func sample(targets []target, budget int) []target {
	type group struct {
		kind     string
		priority priority
	}
	order := rand.New(rand.NewPCG(1, 1)).Perm(len(targets))
	turns := make([]int, len(targets))
	sizes := make(map[group]int)
	for _, i := range order {
		g := group{targets[i].kind, targets[i].priority}
		turns[i] = sizes[g]
		sizes[g]++
	}
	slices.SortStableFunc(order, func(a, b int) int {
		return cmp.Or(cmp.Compare(targets[a].priority, targets[b].priority), cmp.Compare(turns[a], turns[b]))
	})
	order = order[:min(budget, len(order))]
	slices.Sort(order)
	var chosen []target
	for _, i := range order {
		chosen = append(chosen, targets[i])
	}
	return chosen
}
