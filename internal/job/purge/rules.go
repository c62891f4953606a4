package purge

import (
	"cmp"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/job/cronnote"
	"github.com/simba-go/simba/internal/schedule"
)

// Retention is how long the records of a job stay after it was marked as removed.
//
// A job that returns more than an hour after its mark makes up for no tick in any case. So the
// deletion changes a run only if the job returns with different times, as a Rate that is longer
// than its absence: it then begins immediately. So does a Rate that had @never when it was removed.
// A job without the mark keeps its records.
const Retention = 30 * 24 * time.Hour

// A process may have a job without leading it, so that the mark stays: its entry is invalid, or it
// is a standby of cron --failover with a different file. It then renews the mark. If that fails,
// the job loses its last results and its source, but no run.
const (
	renewalAge = Retention / 2
	renewedAge = 24 * time.Hour // old enough for the job to count as a new one, as before
)

// rules judges the notes of a set at one moment.
type rules struct {
	set string
	now schedule.Moment
}

func (r rules) since(m schedule.Moment) time.Duration { return time.Duration(r.now - m) }

// removedJob returns the job of a run record that the set has marked, and the time since its mark or
// any later activity. For other notes, the age is zero.
func (r rules) removedJob(e backend.NoteEntry) (name string, age time.Duration) {
	record, ok := schedule.ParseRecord(e.Note.Text)
	stem, _ := job.Stem(e.Name)
	name = cmp.Or(record.Job, stem)
	if !ok || record.Set != r.set || record.Retired <= 0 || e.Name != job.RunsName(name) {
		return "", 0
	}
	return name, r.since(max(record.Retired, record.Success, record.Failure, record.DelayEnd))
}

// renewal is the [planner] that renews the mark in a run record.
func (r rules) renewal(notes []backend.NoteEntry) []backend.NoteWrite {
	runs := notes[0]
	if _, age := r.removedJob(runs); age < renewalAge {
		return nil
	}
	// Editing the text keeps the fields of both schedulers, and those of later versions.
	record, _ := schedule.ParseRecord(runs.Note.Text)
	mark := func(m schedule.Moment) string { return fmt.Sprintf(`"retired":%d`, int64(m)) }
	text := strings.Replace(runs.Note.Text, mark(record.Retired), mark(r.now-schedule.Moment(renewedAge)), 1)
	return []backend.NoteWrite{replace(runs, text)}
}

// The indexes of a job's notes, in the order of their deletion. The run record is the last, because
// it leads the next search to what an interrupted deletion has left.
const (
	ownNote = iota
	checkpointNote
	controlNote
	sourceNote
	runsNote
)

// leasesOf returns the leases of a job's notes.
func leasesOf(name string) []string {
	return []string{
		ownNote:        name,
		checkpointNote: job.CheckpointName(name),
		controlNote:    job.ControlName(name),
		sourceNote:     job.SourceName(name),
		runsNote:       job.RunsName(name),
	}
}

// deletions is the [planner] that deletes the notes of [leasesOf].
func (r rules) deletions(notes []backend.NoteEntry) (writes []backend.NoteWrite) {
	own, checkpoint := notes[ownNote].Note.Text, notes[checkpointNote].Note.Text
	control, runs := notes[controlNote].Note.Text, notes[runsNote]
	_, age := r.removedJob(runs)
	tick, isTick := job.ParseTick(own)
	hasNewTick := isTick && r.since(schedule.Moment(tick)) < Retention
	stillRuns := len(cronnote.ParseRecord(runs.Note.Text).Runners) > 0
	if age < Retention || hasNewTick || stillRuns || r.awaitsTick(runs.Note.Text) || r.hasOrders(control) {
		return nil
	}
	// A job with a checkpoint keeps its tick, and a tick without its run record would be listed as a
	// job. So they stay together.
	if hasUserData(checkpoint) || !isTick && hasUserData(own) {
		return nil
	}
	for _, e := range notes {
		if e.Note.Version > 0 {
			writes = append(writes, replace(e, ""))
		}
	}
	return writes
}

// awaitsTick reports whether a run record may be that of a Rate whose next tick is still to come.
// Without its records, such a job would run early if it returned.
func (r rules) awaitsTick(text string) bool {
	record, _ := schedule.ParseRecord(text)
	mayBeRate := record.When == "" || strings.HasPrefix(record.When, "rate ")
	return mayBeRate && record.Next > r.now
}

// hasUserData reports whether a note has anything but a cleared checkpoint.
func hasUserData(text string) bool {
	value, ok := job.ParseCheckpoint(text)
	return !ok || value != ""
}

// hasOrders reports whether a control may have a pause or an open request. The job then keeps all
// its notes, because the resume of a whole set finds its jobs by their run records.
func (r rules) hasOrders(text string) bool {
	var c job.Control
	if text != "" && json.Unmarshal([]byte(text), &c) != nil {
		return true
	}
	return c.Pause.At(time.Duration(r.now).Milliseconds()).ID != 0 || c.FirstOpen() != nil
}

// replace returns the write that gives a note a new text, or deletes it if that is empty.
func replace(e backend.NoteEntry, text string) backend.NoteWrite {
	return backend.NoteWrite{
		Lease:  backend.Lease{Name: e.Name},
		Note:   backend.Note{Version: e.Note.Version + 1, Text: text},
		Delete: text == "",
	}
}
