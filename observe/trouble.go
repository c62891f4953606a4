package observe

import "time"

// Operation is a kind of call to the store.
type Operation string

// The operations.
const (
	Acquire      Operation = "acquire"
	Release      Operation = "release"
	Watch        Operation = "watch"    // for notifications of releases; without them, the client polls
	ReadRequests Operation = "requests" // of operators; its failures are [RequestsFailed]
	Sweep        Operation = "sweep"    // removes expired records
)

// Events that explain why work does not start, or starts late.
type (
	// CallFailed says that a call of Operation has failed with Err. The client tries again.
	CallFailed struct {
		Operation Operation
		Err       error
	}
	// CallsResumed says that a call of Operation has succeeded after a failure. There is none for [Watch].
	CallsResumed struct{ Operation Operation }
	// HolderExpired says that this client has won the lease Name no earlier than the session of its
	// last Holder, a label, was due to expire. That process may have died or lost the store,
	// or may have released the lease since this client last polled.
	// A client cannot tell each expiry from a release, so not each one has this event.
	HolderExpired struct{ Name, Holder string }
	// TaskResumed says that the task or partition Name has been running for a renew interval under
	// Token, after a failure in any process. Its record has the kind [KindClient].
	TaskResumed struct {
		Name  string
		Token uint64
	}
	// TaskDelayed says that the task or partition Name waits for the time In under Token, because it
	// may be what kills its process; see simba.CrashBackoff. Each owner during that pause emits it.
	TaskDelayed struct {
		Name   string
		Token  uint64
		Deaths int // the starts in a row that have died with their process
		In     time.Duration
	}
	// GroupUnblocked says that the cause of the last [GroupBlocked] is gone.
	GroupUnblocked struct{}
)
