//deterministic:ignore the records in this file have the wall time; only package simba makes them, outside of the simulated code

package observe

import "time"

// Kind says what an event is about.
type Kind string

// The kinds.
const (
	KindClient    Kind = "client"    // the client and its session
	KindElection  Kind = "election"  // an election of Elect, Run or Lead
	KindSchedule  Kind = "schedule"  // a schedule, and the election that decides where it runs
	KindLock      Kind = "lock"      // a lock
	KindPartition Kind = "partition" // a partition of a group, which this process owns or wants
	KindSeat      Kind = "seat"      // the membership in a group: it has a seat from Elected to Revoked, or several
)

// Record is an event, with what it is about and when it happened.
type Record struct {
	Time      time.Time // when the event happened; the receiver gets it a little later
	Kind      Kind      // what the event is about
	Name      string    // the name of the lease; empty for KindClient
	Token     uint64    // the token of the term; 0 for KindClient
	Group     string    // the name of the group, for KindPartition and KindSeat
	Partition int       // the number of the partition, for KindPartition
	Event     Event     // what has happened
}

// About returns the name of the lease and the token of the term that an event is about, or zero values.
func About(e Event) (name string, token uint64) {
	switch e := e.(type) {
	case Elected:
		return e.Name, e.Token
	case Revoked:
		return e.Name, e.Token
	case GroupBlocked:
		return e.Name, 0
	case HandoverStarted:
		return e.Name, e.Token
	case HandoverTimedOut:
		return e.Name, e.Token
	case CallbackFailed:
		return e.Name, e.Token
	case CallbackRefused:
		return e.Name, e.Token
	case CallbackHanging:
		return e.Name, e.Token
	case TaskDelayed:
		return e.Name, e.Token
	case TaskStarted:
		return e.Name, e.Token
	case TaskEnded:
		return e.Name, e.Token
	case WorkStalled:
		return e.Name, e.Token
	case TaskOverrunning:
		return e.Name, e.Token
	case RunStarted:
		return e.Name, e.Token
	case NoteFailed:
		return e.Name, e.Token
	case RunEnded:
		return e.Name, e.Token
	case TicksSkipped:
		return e.Name, e.Token
	case TickAhead:
		return e.Name, e.Token
	}
	return aboutTick(e)
}
