package schedule

import (
	"sync/atomic"

	"github.com/simba-go/simba/actor"
)

// Memory is what a process knows about a job, in case the store loses its notes. A group makes a new
// schedule each time it contends for a partition, for example after an outage. Those schedules share
// one Memory, or the next one would take a lost job for a new one, and miss the ticks of the outage.
type Memory struct {
	Since actor.Instant // when the program has added the job to this process

	last atomic.Pointer[endedTerm] // nil until a term has taken over the record, and has ended
}

// endedTerm has the notes of a job at the end of a term.
type endedTerm struct {
	at     actor.Instant
	tick   Moment // the last one that the store had confirmed
	record Record
}
