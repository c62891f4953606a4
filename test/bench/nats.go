package main

import (
	"context"

	"github.com/simba-go/simba/backend/nats"
	"github.com/simba-go/simba/internal/testkit/servers"
)

// startNATS starts NATS with its default durability, whatever c.fsync says.
func startNATS(c config) (*store, error) {
	program, err := servers.Build("../chaos", "nats-server")
	if err != nil {
		return nil, err
	}
	server, err := atDistance(c.rtt)(servers.NATS(program))
	if err != nil {
		return nil, err
	}
	return &store{
		server:     server,
		prepare:    func(ctx context.Context) error { return migrateURL(ctx, server.URL) },
		libraries:  []library{simbaOn(nats.Open)},
		maxClients: 101,
		calls:      uncounted,
		stop:       server.Stop,
	}, nil
}
