package schedule

import (
	"sync/atomic"

	"github.com/simba-go/simba/actor"
)

// Memory is what a process knows about a job, in case the store loses its notes. A group makes a new
// schedule each time it contends for a partition, and a set for each edit of an entry. Those
// schedules share one Memory, or the next one would take a lost job for a new one.
type Memory struct {
	Since actor.Instant // when the program has added the job to this process

	leads atomic.Bool                // the job has a term in this process
	last  atomic.Pointer[endedTerm]  // nil until a term has taken over the record, and has ended
	read  atomic.Pointer[readRecord] // nil until this process has read the record of a durable leader

	passedOn atomic.Int64 // the instant of the last loss after which this process has passed a term on
}

// endedTerm has the notes of a job at the end of a term.
type endedTerm struct {
	at         actor.Instant
	validUntil actor.Instant // not after at
	tick       Moment        // the last one that the store had confirmed
	record     Record
}

// readRecord is the record of a job, as a standby or a new leader has read it.
type readRecord struct {
	at     Moment
	record Record
}

// keep remembers a record that was read at a moment, unless it has that of a later leader.
func (m *Memory) keep(r Record, at Moment) {
	if old := m.read.Load(); !r.Volatile && r.Next != 0 && (old == nil || old.record.Writer <= r.Writer) {
		m.read.Store(&readRecord{at, r})
	}
}

// recall returns the newest record that this process knows, and the moment up to which the ticks
// of p needed no run then.
func (m *Memory) recall(p *Plan) (r Record, tick Moment, ok bool) {
	last, read := m.last.Load(), m.read.Load()
	switch {
	case read != nil && (last == nil || last.record.Writer < read.record.Writer):
		return read.record, read.lastTick(p), true
	case last != nil:
		return last.record, last.tick, true
	}
	return Record{}, 0, false
}

// lastTick returns a replacement for the note of the last tick, which a standby does not read.
func (r *readRecord) lastTick(p *Plan) Moment {
	next := r.record.firstMissed()
	if p.when.kind == rate { // it keeps its phase
		return min(next-Moment(p.when.interval), max(r.at, r.record.Tick))
	}
	return min(next-1, max(r.at, r.record.Tick))
}
