package main

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/anishathalye/porcupine"
)

// check applies the checks to the terms of each name, sorted by their beginning. It returns the errors of the first check that fails for each name.
func check(history []term, checks ...func([]term) error) error {
	byName := make(map[string][]term)
	for _, t := range history {
		byName[t.name] = append(byName[t.name], t)
	}
	var broken []error
	for _, name := range slices.Sorted(maps.Keys(byName)) {
		terms := byName[name]
		slices.SortFunc(terms, func(a, b term) int { return cmp.Compare(a.first, b.first) })
		for _, check := range checks {
			if err := check(terms); err != nil {
				broken = append(broken, err)
				break
			}
		}
	}
	return errors.Join(broken...)
}

// checkOrder checks that at most one of the terms is valid at any instant, and that each has a greater token than those before it.
func checkOrder(terms []term) error {
	var broken []error
	for i, t := range terms[1:] {
		before := terms[i]
		switch {
		case t.first <= before.last:
			broken = append(broken, fmt.Errorf("%s has two valid terms for %v: token %d until %d, and token %d from %d",
				t.name, before.last.Sub(t.first), before.token, before.last, t.token, t.first))
		case t.token <= before.token:
			broken = append(broken, fmt.Errorf("%s gets the token %d after %d", t.name, t.token, before.token))
		}
	}
	return errors.Join(broken...)
}

// checkLinearizable checks the terms of one name with porcupine, as a lock whose tokens grow. This check is independent of checkOrder:
// it knows only when each process began to hold the lease and when it last had it.
func checkLinearizable(terms []term) error {
	type operation struct {
		acquire bool
		token   uint64
	}
	type state struct{ owner, last uint64 } // tokens; owner is 0 if the name is free
	model := porcupine.Model{
		Init: func() any { return state{} },
		Step: func(s, input, _ any) (bool, any) {
			now, op := s.(state), input.(operation)
			if op.acquire {
				return now.owner == 0 && op.token > now.last, state{op.token, op.token}
			}
			return now.owner == op.token, state{0, now.last}
		},
	}
	var operations []porcupine.Operation
	for i, t := range terms {
		ended := int64(math.MaxInt64) // an unknown time after last, but before the next term begins
		if i+1 < len(terms) {
			ended = int64(terms[i+1].first)
		}
		operations = append(operations,
			porcupine.Operation{ClientId: 2 * i, Input: operation{true, t.token}, Call: int64(min(t.asked, t.first)), Return: int64(t.first)},
			porcupine.Operation{ClientId: 2*i + 1, Input: operation{false, t.token}, Call: int64(t.last), Return: ended})
	}
	if !porcupine.CheckOperations(model, operations) {
		return fmt.Errorf("the terms of %s are not linearizable", terms[0].name)
	}
	return nil
}

// count returns a text like "3 kills, 2 pauses", in alphabetical order.
func count(faults map[string]int) string {
	if len(faults) == 0 {
		return "no faults"
	}
	var parts []string
	for _, name := range slices.Sorted(maps.Keys(faults)) {
		parts = append(parts, fmt.Sprintf("%d × %s", faults[name], name))
	}
	return strings.Join(parts, ", ")
}
