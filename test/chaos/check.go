package main

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// check applies checkOrder to the terms of each name, sorted by their beginning.
func check(history []term) error {
	byName := make(map[string][]term)
	for _, t := range history {
		byName[t.name] = append(byName[t.name], t)
	}
	var broken []error
	for _, name := range slices.Sorted(maps.Keys(byName)) {
		terms := byName[name]
		slices.SortFunc(terms, func(a, b term) int { return cmp.Compare(a.first, b.first) })
		broken = append(broken, checkOrder(terms))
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
