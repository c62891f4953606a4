package term

// Fork returns a term with the lease and the deadline of t, for one of several users of that lease.
// Ending either does not end the other, so the caller must end the fork when t ends.
func Fork(t *Term) *Term { return New(t.name, t.session, t.token, t.deadline) }
