package group

import (
	"fmt"
	"time"
)

// Leave asks a member to leave the group, as an [actor.Request]. It hands over its partitions first. The answer is
// [session.Done], sent when the member has left.
type Leave struct{}

// Turn tells a member that waits, see [Config.Waits], that the earlier members of its client have left.
type Turn struct{}

// Messages from a member to its host, which runs the elections of the partitions.
type (
	// Start makes the host contend for the lease of Partition, and run its task.
	Start struct{ Partition int }
	// Stop makes the host stop the election of Partition, with a handover. The host answers with [Stopped].
	// After one with Patience, a second may follow, which ends that; see [election.Stop].
	Stop struct {
		Partition int
		Patience  time.Duration
	}
	// Seated says that the member has a seat in a session, or none if Session is empty. In a term of another session,
	// the host must not start the task: the number of partitions may have changed since the member lost its seat, so
	// that another member does the same work. The host waits until the member has a seat in the session of the term.
	Seated struct{ Session string }
	// Refused says that the process cannot be a member, because of Err. The member has left.
	Refused struct{ Err error }
)

// Stopped is the host's answer to [Stop]: the election of Partition has ended.
type Stopped struct{ Partition int }

// SizeError means that the members of a group do not agree on the number of its partitions.
type SizeError struct {
	Name string // of the group
	Mine int    // the number of partitions of this process
	Size int    // that of the other members
}

// Error names both numbers.
func (e *SizeError) Error() string {
	return fmt.Sprintf("simba: group %q has %d partitions, and this process wants %d; all members must use the same number", e.Name, e.Size, e.Mine)
}

// MaxPartitions is the largest number of partitions of a group.
const MaxPartitions = 10_000

// TaskError is the error of a partition's task, or the panic of its callback.
type TaskError struct {
	Name string // of the partition's lease
	Err  error  // what the task returned
}

// Error names the partition.
func (e *TaskError) Error() string {
	return fmt.Sprintf("simba: partition %q failed: %v", e.Name, e.Err)
}

// Unwrap returns Err.
func (e *TaskError) Unwrap() error { return e.Err }
