package nats

import (
	"context"
	"errors"
	"slices"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/simba-go/simba/internal/startup/neterr"
)

// errNoLeader matches the answer "JetStream system temporarily unavailable".
var errNoLeader = &jetstream.APIError{ErrorCode: 10008}

// restartErrors occur while a server stops or starts, or while the bucket elects a leader.
var restartErrors = []error{
	jetstream.ErrNoStreamResponse, // no server takes writes for the bucket
	nats.ErrNoResponders,
	errNoLeader,
	&jetstream.APIError{ErrorCode: 10118}, // the stream is offline
	nats.ErrDisconnected,
	nats.ErrReconnectBufExceeded,
	nats.ErrTimeout, // the servers have dropped the request
	context.DeadlineExceeded,
}

// markRestart makes the errors of a restart count as unreachable. It returns others as they are.
func markRestart(err error) error {
	e, ok := errors.AsType[*jetstream.APIError](err)
	isStopping := ok && e.ErrorCode == storeFailed && e.Description == "store is closed"
	if isStopping || slices.ContainsFunc(restartErrors, func(kind error) bool { return errors.Is(err, kind) }) {
		return neterr.Unreachable(err)
	}
	return err
}
