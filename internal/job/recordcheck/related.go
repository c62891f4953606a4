package recordcheck

import (
	"strings"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/group"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/job/cronnote"
	"github.com/simba-go/simba/internal/schedule"
)

// CheckRelated warns of unreadable ticks and sizes of groups, given notes by their leases. A program
// may keep its own notes under such names, so a related note must show that the lease is a job's.
// It does nothing if c is nil.
func (c *Checker) CheckRelated(notes map[string]backend.Note) {
	if c == nil {
		return
	}
	for lease, note := range notes {
		if _, isDerived := job.Stem(lease); isDerived || !job.HasUnknownFormat(note.Text) {
			continue
		}
		if keepsTick(notes, lease) || keepsSize(notes, lease) {
			c.Warn(lease)
		}
	}
}

// keepsTick reports whether lease is the name of a durable schedule or of a line of a crontab.
func keepsTick(notes map[string]backend.Note, lease string) bool {
	text := notes[job.RunsName(lease)].Text
	record, ok := schedule.ParseRecord(text)
	return ok && (!record.Volatile || record.InFirstDelay || cronnote.ParseRecord(text).Failover)
}

// keepsSize reports whether lease is the [job.JoinName] of a group.
func keepsSize(notes map[string]backend.Note, lease string) bool {
	name, ok := strings.CutSuffix(lease, job.JoinName(""))
	if !ok {
		return false
	}
	summary, _ := job.ParseSummary(notes[job.SummaryName(name)].Text)
	hasSchedule := notes[job.RunsName(group.PartitionName(name, 0))].Text != ""
	return summary.Members != "" || hasSchedule || job.HasSizePrefix(notes[lease].Text)
}
