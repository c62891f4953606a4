package eventlog

import (
	"cmp"
	"slices"
	"sync"
)

// Refusal is a part of the program's configuration that does not apply, because it is invalid.
type Refusal struct {
	Set  string // the set of schedules, or the crontab
	Name string // the job, or the crontab's file
	Text string // the problems, without secrets
}

// Refusals keeps the current refusals for snapshots. The zero value is empty and safe for concurrent use.
type Refusals struct{ bySource sync.Map }

// Replace sets all refusals of a source, which is a pointer to the set or crontab.
func (r *Refusals) Replace(source any, refusals ...Refusal) {
	if len(refusals) == 0 {
		r.bySource.Delete(source)
		return
	}
	r.bySource.Store(source, refusals)
}

// All returns the refusals of all sources, sorted by name.
func (r *Refusals) All() (all []Refusal) {
	for _, refusals := range r.bySource.Range {
		all = append(all, refusals.([]Refusal)...)
	}
	slices.SortFunc(all, func(a, b Refusal) int { return cmp.Compare(a.Name, b.Name) })
	return all
}
