//deterministic:ignore only the command and the status page turn tokens into times

package backend

import (
	"context"
	"time"
)

// MaxToken is the greatest fencing token, and the greatest version of a note.
const MaxToken = 1<<53 - 1

// TokenClock is an optional interface of a [Store] whose tokens may be times.
type TokenClock interface {
	// TokensAreTimes reports whether a token is the time at which the lease was granted, in
	// microseconds since 1970, by the clock of the store.
	TokensAreTimes() bool
}

// TokensAreTimes reports whether a store or a driver is a [TokenClock] whose tokens are times.
func TokensAreTimes(store any) bool {
	clock, ok := store.(TokenClock)
	return ok && clock.TokensAreTimes()
}

// GrantedAt returns the time in a token of a store whose tokens are times. It returns the zero time if
// that is well after now: a store whose clock was set back continues above its last token.
func GrantedAt(token uint64, now time.Time) time.Time {
	if at := time.UnixMicro(int64(token)); at.Sub(now) <= time.Minute {
		return at
	}
	return time.Time{}
}

// TokenRaiser is an optional interface of a [Store] that can continue the tokens of a different one.
// SQLite, PostgreSQL and MySQL have it, and jobs.Copy uses it.
type TokenRaiser interface {
	// GreatestToken returns the greatest token of which the store has a record. It only reads.
	GreatestToken(ctx context.Context) (uint64, error)
	// RaiseTokens makes all later tokens greater than floor, which must be below [MaxToken]. It may
	// leave out the names that are held, so stop all clients first. It is atomic and durable, lowers
	// no token, and cannot be undone.
	RaiseTokens(ctx context.Context, floor uint64) error
}
