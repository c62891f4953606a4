package main

import (
	"cmp"
	"maps"
	"slices"
)

// printSlowest lists the ten packages whose jobs have taken the most time together.
func (r *report) printSlowest() {
	dirs := slices.SortedFunc(maps.Keys(r.took), func(a, b string) int { return cmp.Compare(r.took[b], r.took[a]) })
	if len(dirs) < 2 {
		return
	}
	r.printf("test: the slowest packages:\n")
	for _, dir := range dirs[:min(len(dirs), 10)] {
		r.printf("%7.1fs %s\n", r.took[dir].Seconds(), dir)
	}
}
