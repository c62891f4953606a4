package nats

import (
	"github.com/nats-io/nats.go/jetstream"

	"github.com/simba-go/simba/backend/internal/durability"
)

// notDurable returns the value of [backend.Grant.NotDurable] for a bucket. The server refuses
// each update of these settings, so the store reads them only when it opens.
func notDurable(config jetstream.StreamConfig) error {
	switch {
	case config.Storage == jetstream.MemoryStorage:
		return durability.Refusal("the NATS bucket has storage: memory", "use a bucket with file storage")
	case config.PersistMode == jetstream.AsyncPersistMode:
		return durability.Refusal("the NATS bucket has persist_mode: async", "use a bucket with the default persist_mode")
	}
	return nil
}
