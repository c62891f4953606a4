package nats

import (
	"context"
	"testing"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/simba-go/simba/backend/internal/drivertest"
)

func TestRestartsCountAsUnreachable(t *testing.T) {
	server := func(code jetstream.ErrorCode, description string) error {
		return &jetstream.APIError{ErrorCode: code, Description: description}
	}
	drivertest.ErrorTable{
		Restarts: []error{
			jetstream.ErrNoStreamResponse,
			nats.ErrNoResponders,
			nats.ErrDisconnected,
			nats.ErrReconnectBufExceeded,
			nats.ErrTimeout,
			context.DeadlineExceeded,
			server(10008, "JetStream system temporarily unavailable"),
			server(10077, "store is closed"),
			server(10118, "stream is offline"),
		},
		Refusals: []error{
			nats.ErrAuthorization,
			nats.ErrConnectionClosed, // forever
			nats.ErrMaxPayload,
			jetstream.ErrStreamNotFound,
			server(10002, "resource limits exceeded for account"),
			server(10023, "insufficient resources"),
			server(10039, "JetStream not enabled for account"),
			server(10071, "wrong last sequence: 7"),
			server(10077, "maximum bytes exceeded"),
		},
	}.Check(t, func(err error) error { return explain(markRestart(err)) })
}
