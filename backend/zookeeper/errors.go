package zookeeper

import (
	"errors"
	"fmt"
	"net"

	"github.com/go-zookeeper/zk"

	"github.com/simba-go/simba/backend"
)

// Errors of this package. Errors that match one of them also name the servers and the namespace.
var (
	// ErrClosed means that the store was closed.
	ErrClosed = backend.NewError(backend.ErrClosed, "the store is closed")
	// ErrURL means that a URL, a server address or an option is invalid.
	ErrURL = backend.NewError(backend.ErrURL, "invalid configuration")
	// ErrPermission means that the user may not access the nodes of the namespace.
	ErrPermission = backend.NewError(backend.ErrPermission, "the access control list of a node forbids the operation; use the user that created the namespace")
	// ErrConnection means that there was no connection, or that it failed. If the message does not say "not done", the outcome of
	// the call is unknown.
	ErrConnection = backend.NewError(backend.ErrUnreachable, "no connection")
)

// errLost means that the connection of a client with singleConn was lost.
var errLost = fmt.Errorf("%w: it was lost", ErrConnection)

func isExpired(err error) bool { return errors.Is(err, backend.ErrExpired) }

// explain makes an error of the servers or of the library match the error of this package that describes it.
func explain(err error) error {
	switch {
	case errors.Is(err, zk.ErrNoAuth), errors.Is(err, zk.ErrAuthFailed), errors.Is(err, zk.ErrInvalidACL):
		return fmt.Errorf("%w (%w)", ErrPermission, err)
	case isFull(err):
		return fmt.Errorf("the namespace has reached its quota (%w); %s", err, quotaAdvice)
	case broken(err):
		return fmt.Errorf("%w: the outcome is unknown (%w)", ErrConnection, err)
	}
	return err
}

// broken reports whether err means that the connection failed before the answer.
func broken(err error) bool {
	var failed *net.OpError // the library returns it if a write fails
	return errors.As(err, &failed) || errors.Is(err, zk.ErrConnectionClosed) || errors.Is(err, zk.ErrClosing) || errors.Is(err, zk.ErrNoServer) ||
		errors.Is(err, zk.ErrSessionMoved)
}
