package observe

// GroupBlocked says that partitions of a group do not run because the lease Name has a holder that
// does not act as a member, such as a plain lock. Err names the holder. It is also emitted if this
// process keeps failing to join, with the last error, and if no member has room for the partition Name.
// A process without AwaitResize emits it each minute while the members use a different number of partitions.
type GroupBlocked struct {
	Name string
	Err  error
}
