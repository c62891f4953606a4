package setting

import "errors"

// ErrNoTables means that a SQL database needs its first migration. The errors of the drivers match it.
var ErrNoTables = errors.New("the tables are missing")

// ErrMismatch matches the errors of [Mismatch].
var ErrMismatch = errors.New("the URL does not fit the server")

// Mismatch marks err as the result of a valid URL that does not fit its server, such as one that
// demands TLS from a server without it. Trying again does not help. The text of err stays.
func Mismatch(err error) error { return mismatchError{err} }

type mismatchError struct{ error }

func (e mismatchError) Unwrap() error        { return e.error }
func (e mismatchError) Is(target error) bool { return target == ErrMismatch }
