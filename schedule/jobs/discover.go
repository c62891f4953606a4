package jobs

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/schedule"
)

// discovery is the result of going through the records of all jobs.
type discovery struct {
	names    []string          // of all jobs that have notes, and of their groups
	withKeys []string          // those for which Once has buckets
	pages    int               // the number of calls that it took
	sources  map[string]string // by name, the [Job.Source] of those that have one
}

// discover finds all jobs, and returns their notes.
func (r reader) discover(ctx context.Context) (notes, discovery, error) {
	var d discovery
	n, hasKeys := make(notes), make(map[string]bool)
	err := r.pages(ctx, job.RecordsQuery("", "", backend.MaxBatch), func(entries []backend.NoteEntry) error {
		d.pages++
		for _, e := range entries {
			if job.HasRole(e.Name, job.KeyInfix) { // the summary reveals their job
				continue
			}
			name, isBucket := jobOf(e)
			if name != "" {
				hasKeys[name] = hasKeys[name] || isBucket
			}
			if !isBucket {
				n[e.Name] = e.Note
			}
		}
		return nil
	})
	r.checker(ctx).CheckRelated(n) // they may be on different pages
	names := make(map[string]bool)
	for name, found := range hasKeys {
		names[name] = true
		if g := n.groupOf(name); g != "" {
			names[g] = true
		}
		if found {
			n.markKeys(name)
			d.withKeys = append(d.withKeys, name)
		}
	}
	d.names = slices.Collect(maps.Keys(names))
	d.sources = n.sources(d.names)
	return n, d, err
}

// jobOf returns the job that a note reveals, or "".
func jobOf(e backend.NoteEntry) (name string, isBucket bool) {
	if _, ok := job.ParseTick(e.Note.Text); ok {
		return e.Name, false
	}
	start, ok := job.Stem(e.Name)
	if !ok {
		return "", false
	}
	if job.IsBucketName(e.Name, start) {
		return start, true
	}
	if job.IsAllName(start) {
		return "", false
	}
	if describes(e.Name, start) {
		return start, false
	}
	// The lease of a long name shows only its start, so the text has the name.
	summary, _ := job.ParseSummary(e.Note.Text)
	record, _ := schedule.ParseRecord(e.Note.Text)
	name = cmp.Or(summary.Name, record.Job, job.ParseControl(e.Note.Text).Name)
	if !describes(e.Name, name) || job.IsAllName(name) {
		return "", false
	}
	return name, false
}

// describes reports whether lease has a note about the state of the job name.
func describes(lease, name string) bool {
	return lease == job.RunsName(name) || lease == job.SummaryName(name) ||
		lease == job.ControlName(name) || lease == job.PeriodName(name)
}
