package jobs

import (
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/group"
	"github.com/simba-go/simba/internal/job"
)

// owner tells which leases belong to a job.
type owner struct {
	name    string
	isGroup bool
	derived map[string]bool // the names of its notes, except for keys and partitions
}

func newOwner(name string, isGroup bool) owner {
	o := owner{name, isGroup, map[string]bool{job.PeriodName(name): true, job.SourceName(name): true}}
	for _, lease := range append(job.BucketNames(name), job.RecordNames(name)...) {
		o.derived[lease] = true
	}
	if isGroup {
		o.derived[joinName(name)] = true
		for p := range group.MaxPartitions { // the group may have been larger
			for _, lease := range job.RecordNames(group.PartitionName(name, p)) {
				o.derived[lease] = true
			}
		}
	}
	return o
}

// uses reports whether the holder of a lease has the job.
func (o owner) uses(lease string) bool {
	l, ok := group.ParseName(lease)
	return lease == o.name || job.IsKeyName(lease, o.name) || o.isGroup && ok && l.Group == o.name
}

// has reports whether a note belongs to the job. That of its name may be the limit of a semaphore.
func (o owner) has(e backend.NoteEntry) bool {
	_, isTick := job.ParseTick(e.Note.Text)
	isProgress := isTick || job.IsCheckpoint(e.Note.Text)
	return o.derived[e.Name] || job.IsKeyName(e.Name, o.name) || isProgress && o.uses(e.Name)
}
