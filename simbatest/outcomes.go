package simbatest

import (
	"fmt"
	"maps"
	"slices"
)

// outcomes has the first failure of each kind of effect, or "" if one of that kind has succeeded.
type outcomes map[string]string

func (o outcomes) add(kind, failure string) {
	if _, known := o[kind]; !known || failure == "" {
		o[kind] = failure
	}
}

func (o outcomes) addAll(more outcomes) {
	for kind, failure := range more {
		o.add(kind, failure)
	}
}

// neverSucceeded returns a line of the summary for each kind that has only failed.
func (o outcomes) neverSucceeded() (lines []string) {
	for _, kind := range slices.Sorted(maps.Keys(o)) {
		if o[kind] != "" {
			lines = append(lines, fmt.Sprint("No effect of this kind has succeeded: ", o[kind]))
		}
	}
	return lines
}
