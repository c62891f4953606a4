package backend

import "errors"

// The errors that all stores have in common. With [errors.Is], each matches the error of the same
// meaning in the package of a store.
var (
	// ErrClosed means that the store was closed.
	ErrClosed = errors.New("simba: the store is closed")
	// ErrURL means that the URL or the options of a store are invalid.
	ErrURL = errors.New("simba: invalid store URL or options")
	// ErrPermission means that the server has refused the credentials, or an operation of this user.
	ErrPermission = errors.New("simba: the store has denied permission")
	// ErrVersion means that this program cannot use the format of the stored data: the data needs a
	// migration, or a newer program.
	ErrVersion = errors.New("simba: unsupported version of the stored data")
)

// ErrUnreachable lets a driver say that a call has failed for lack of a running server, as during a
// restart or a change of the primary. A checkpoint then tries again. Errors of package net and
// [io.EOF] have the same effect without matching it.
var ErrUnreachable = errors.New("simba: the store is unreachable")

// ErrNotDurable means that the server is known to lose notes when its process is killed; see
// [Grant.NotDurable].
var ErrNotDurable = errors.New("simba: the store loses job records in a crash")

// NewError returns a distinct error with the given text that also matches kind. A store uses it to
// declare its variant of a common error, such as [ErrClosed].
func NewError(kind error, text string) error { return &kindError{kind, text} }

type kindError struct {
	kind error
	text string
}

func (e *kindError) Error() string { return e.text }
func (e *kindError) Unwrap() error { return e.kind }
