package etcd

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/simba-go/simba/backend"
)

// Errors of this package. Errors that match one of them also name the endpoints and the namespace.
var (
	// ErrClosed means that the store was closed.
	ErrClosed = backend.NewError(backend.ErrClosed, "the store is closed")
	// ErrURL means that a URL, an endpoint or an option is invalid.
	ErrURL = backend.NewError(backend.ErrURL, "invalid configuration")
	// ErrPermission means that the user may not access the keys of the namespace, or that the password is wrong.
	ErrPermission = backend.NewError(backend.ErrPermission, "the cluster does not permit the operation")
	// ErrConnection means that no member answered, or that the cluster had no leader. The outcome of the call is unknown.
	ErrConnection = backend.NewError(backend.ErrUnreachable, "no answer: the outcome is unknown")
	// ErrRestored means that the cluster has older data than before, for example those of a restored backup. The session is not renewed
	// any more, and expires.
	ErrRestored = errors.New("the cluster has older data than before, so the session is left to expire")
)

func isExpired(err error) bool { return errors.Is(err, backend.ErrExpired) }

// explain makes an error of the client library match the error of this package that describes it.
func explain(err error) error {
	switch code(err) {
	case codes.PermissionDenied, codes.Unauthenticated:
		return fmt.Errorf("%w (%w)", ErrPermission, err)
	case codes.Unavailable, codes.DeadlineExceeded, codes.Canceled:
		return fmt.Errorf("%w (%w)", ErrConnection, err)
	}
	if isDropped(err) {
		return fmt.Errorf("%w (%w)", ErrConnection, err)
	}
	if errors.Is(err, rpctypes.ErrNoSpace) {
		return fmt.Errorf("%w; %s", err, reclaimAdvice)
	}
	if errors.Is(err, rpctypes.ErrAuthFailed) || refusesToken(err) {
		return fmt.Errorf("%w (%w)", ErrPermission, err)
	}
	return err
}

// isDropped reports whether a member has dropped a write, as a leader does while it hands over
// before it stops. The server has no code for that.
func isDropped(err error) bool {
	return code(err) == codes.Unknown && strings.Contains(err.Error(), "raft proposal dropped")
}

// code returns the gRPC code of an error of the client library.
func code(err error) codes.Code {
	var etcd rpctypes.EtcdError
	switch {
	case errors.As(err, &etcd):
		return etcd.Code()
	case errors.Is(err, context.DeadlineExceeded):
		return codes.DeadlineExceeded
	case errors.Is(err, context.Canceled):
		return codes.Canceled
	}
	return status.Code(err)
}

// unanswered reports whether err means that a request had no answer, so that its outcome is unknown and another member may answer.
func unanswered(err error) bool {
	switch code(err) {
	case codes.Unavailable, codes.DeadlineExceeded:
		return true
	}
	return false
}
