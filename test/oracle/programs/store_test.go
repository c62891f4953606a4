package programs_test

import (
	"context"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend/cas"
	"github.com/simba-go/simba/backend/memory"
)

// A connector gives a process its access to the store, over a network.
type connector func(*network) (store simba.Store, disconnect func())

// newStore creates an empty store.
func newStore(compareAndSwap bool, clock *clock) connector {
	if !compareAndSwap {
		shared := memory.New(memory.WithClock(clock))
		return func(n *network) (simba.Store, func()) {
			return memoryLink{shared, n}, func() {}
		}
	}
	kv := cas.NewMemory()
	admin := cas.New(kv)
	defer admin.Close()
	check(admin.Migrate(context.Background()))
	return func(n *network) (simba.Store, func()) {
		store := cas.New(casLink{kv, n})
		return store, func() { store.Close() }
	}
}
