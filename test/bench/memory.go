package main

import (
	"context"

	"github.com/simba-go/simba/backend/memory"
)

// memoryStore needs no Close.
type memoryStore struct{ *memory.Store }

func (memoryStore) Close() error { return nil }

func startMemory(config) (*store, error) {
	shared := memoryStore{memory.New()}
	return &store{
		prepare:    func(context.Context) error { return nil },
		libraries:  []library{simbaOn(func(context.Context, string) (memoryStore, error) { return shared, nil })},
		maxClients: 1001,
		calls:      uncounted,
		stop:       func() error { return nil },
	}, nil
}
