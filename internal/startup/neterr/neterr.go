// Package neterr recognizes errors of the network.
package neterr

import (
	"errors"
	"io"
	"net" //deterministic:ignore only the types of its errors are used
	"slices"
	"strings"

	"github.com/simba-go/simba/backend"
)

// IsUnreachable reports whether a call has failed for lack of a running server, as during a restart.
// It is false for a server's refusal, and for an error of an unknown kind.
func IsUnreachable(err error) bool {
	if errors.Is(err, backend.ErrPermission) || errors.Is(err, backend.ErrClosed) {
		return false
	}
	return errors.Is(err, backend.ErrUnreachable) || Find(err, isLostConnection) != nil
}

// restartStatuses are the HTTP statuses of a server or a gateway whose storage is not ready.
var restartStatuses = []int{500, 502, 503, 504}

func isLostConnection(err error) bool {
	switch err := err.(type) {
	case interface{ HTTPStatusCode() int }:
		return slices.Contains(restartStatuses, err.HTTPStatusCode())
	case *net.OpError, *net.DNSError:
		return true
	}
	return err == io.EOF || err == io.ErrUnexpectedEOF || isHTTPShutdown(err)
}

// isHTTPShutdown reports whether err is one of the unexported errors of net/http for a server that
// closes its connections.
func isHTTPShutdown(err error) bool {
	text := err.Error()
	return text == "http: server closed idle connection" || strings.HasPrefix(text, "http2: server sent GOAWAY")
}

// Unreachable returns an error with the text of err that also matches [backend.ErrUnreachable].
func Unreachable(err error) error { return &unreachableError{err} }

type unreachableError struct{ error }

func (e *unreachableError) Is(target error) bool { return target == backend.ErrUnreachable }
func (e *unreachableError) Unwrap() error        { return e.error }

// Find returns the first error in the tree of err that matches, or nil.
func Find(err error, matches func(error) bool) error {
	if err == nil || matches(err) {
		return err
	}
	if joined, ok := err.(interface{ Unwrap() []error }); ok {
		for _, part := range joined.Unwrap() {
			if found := Find(part, matches); found != nil {
				return found
			}
		}
	}
	return Find(errors.Unwrap(err), matches)
}
