package setting

import "errors"

// ErrMismatch matches the errors of [Mismatch].
var ErrMismatch = errors.New("the URL does not fit the server")

// Mismatch marks err as the result of a valid URL that does not fit its server, such as one that
// demands TLS from a server without it. Trying again does not help. The text of err stays.
func Mismatch(err error) error { return mismatchError{err} }

type mismatchError struct{ error }

func (e mismatchError) Unwrap() error        { return e.error }
func (e mismatchError) Is(target error) bool { return target == ErrMismatch }
