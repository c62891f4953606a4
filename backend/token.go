package backend

// MaxToken is the greatest fencing token, and the greatest version of a note.
const MaxToken = 1<<53 - 1

// TokenClock is an optional interface of a [Store] whose tokens may be times.
type TokenClock interface {
	// TokensAreTimes reports whether a token is the time at which the lease was granted, in
	// microseconds since 1970, by the clock of the store.
	TokensAreTimes() bool
}
