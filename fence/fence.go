// Package fence has guards that protect a resource from writes of earlier owners of a lease. A
// guard refuses a fencing token that is lower than the highest one that it has seen.
//
// A lease cannot stop a process that was frozen after it had checked its term and before it
// writes. The resource can. Each write carries the token of its term, and tokens increase from
// term to term. So a write with a lower token than an earlier write comes from a process that has
// lost the lease. One term may write many times with the same token.
//
// [Guard] protects a resource within one process. For other resources there are the packages
// fencesql and fencepgx (databases), fenceredis (Redis), fencehttp (HTTP servers) and fencefile
// (files). They all return the errors of this package.
package fence

import (
	"errors"
	"fmt"
)

// Errors to match with errors.Is.
var (
	// ErrStale: the resource has seen a higher token. Nothing was written. The error is a
	// [*StaleError].
	ErrStale = errors.New("fence: the token is stale")
	// ErrZero: the token is 0, which no term has. The error is a [*TokenError].
	ErrZero = errors.New("fence: the token is 0")
	// ErrTooLarge: the resource cannot store such a high token. The error is a [*TokenError].
	ErrTooLarge = errors.New("fence: the token is too large")
	// ErrNotFound: the resource does not exist. The error is a [*NotFoundError].
	ErrNotFound = errors.New("fence: the resource was not found")
	// ErrUnknown: the write may have happened or not. The error is an [*UnknownError].
	ErrUnknown = errors.New("fence: the outcome is unknown")
)

// StaleError says that a resource has refused a token, because it has seen a higher one.
type StaleError struct {
	// Name is the name of the resource.
	Name string
	// Token is the token that was refused.
	Token uint64
	// Highest is the highest token that the resource has seen.
	Highest uint64
}

// Error names the resource and both tokens.
func (e *StaleError) Error() string {
	return fmt.Sprintf("fence: %q refuses the stale token %d: it has seen %d, so another owner has taken over", e.Name, e.Token, e.Highest)
}

// Unwrap returns [ErrStale].
func (e *StaleError) Unwrap() error { return ErrStale }

// TokenError says that a token is invalid: 0, or higher than the resource can store.
type TokenError struct {
	// Name is the name of the resource.
	Name string
	// Token is the token that was refused.
	Token uint64
	// Max is the highest token that the resource can store.
	Max uint64
}

// Error names the resource, the token and what is expected.
func (e *TokenError) Error() string {
	if e.Token == 0 {
		return fmt.Sprintf("fence: invalid token 0 for %q: want the token of a term", e.Name)
	}
	return fmt.Sprintf("fence: invalid token %d for %q: it can store at most %d", e.Token, e.Name, e.Max)
}

// Unwrap returns [ErrZero] or [ErrTooLarge].
func (e *TokenError) Unwrap() error {
	if e.Token == 0 {
		return ErrZero
	}
	return ErrTooLarge
}

// NotFoundError says that the resource does not exist, so nothing was written.
type NotFoundError struct {
	// Name is the name of the resource.
	Name string
	// Token is the token of the write.
	Token uint64
}

// Error names the resource.
func (e *NotFoundError) Error() string {
	return fmt.Sprintf("fence: %q was not found, so nothing was written with the token %d", e.Name, e.Token)
}

// Unwrap returns [ErrNotFound].
func (e *NotFoundError) Unwrap() error { return ErrNotFound }

// UnknownError says that a write may have happened or not, because the resource did not confirm it.
// Repeat the write with the same token if that does no harm, or read the resource to find out.
type UnknownError struct {
	// Name is the name of the resource.
	Name string
	// Token is the token of the write.
	Token uint64
	// Cause is the error of the resource or the connection.
	Cause error
}

// Error names the resource and the cause.
func (e *UnknownError) Error() string {
	return fmt.Sprintf("fence: unknown whether %q was written with the token %d: %v", e.Name, e.Token, e.Cause)
}

// Unwrap returns [ErrUnknown] and the cause.
func (e *UnknownError) Unwrap() []error { return []error{ErrUnknown, e.Cause} }

// Compare returns nil if a resource may accept the token, and a [*StaleError] or [*TokenError] if it
// must refuse it. highest is the highest token that the resource has seen, 0 for none, and limit the
// highest one that it can store. Use Compare to write your own guard.
func Compare(name string, token, highest, limit uint64) error {
	switch {
	case token == 0 || token > limit:
		return &TokenError{name, token, limit}
	case token < highest:
		return &StaleError{name, token, highest}
	}
	return nil
}
