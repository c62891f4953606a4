package nats

import (
	"context"
	"errors"
	"slices"

	"github.com/nats-io/nats.go/jetstream"
)

// defaultReplicas is the smallest number with which a bucket outlasts the failure of a server.
const defaultReplicas = 3

// replicaRefusals are the codes with which the servers refuse a number of replicas.
var replicaRefusals = []jetstream.ErrorCode{
	10074, // the server belongs to no cluster
	10005, // too few servers are suitable
	10023, // too few servers have the resources
	10047, // the account has too little storage for them
	10120, // the account has no limits for this number of replicas
}

// createStream creates the stream of a bucket. If config has no number of replicas, it gets
// defaultReplicas, or one if the servers refuse that. Two would both be needed for each write.
func createStream(ctx context.Context, js jetstream.JetStream, config jetstream.StreamConfig) (jetstream.Stream, error) {
	if config.Replicas > 0 {
		return js.CreateStream(ctx, config)
	}
	config.Replicas = defaultReplicas
	stream, err := js.CreateStream(ctx, config)
	if e, ok := errors.AsType[*jetstream.APIError](err); ok && slices.Contains(replicaRefusals, e.ErrorCode) {
		config.Replicas = 1
		return js.CreateStream(ctx, config)
	}
	return stream, err
}
