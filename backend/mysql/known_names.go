package mysql

import (
	"sync"

	"github.com/simba-go/simba/backend"
)

// knownNames has the names that probably have a row, because this store has met them. The prepared
// statement cannot insert a row, so it would cost each new name a round trip. Like [contention], it
// may forget names. It is safe for concurrent use.
type knownNames struct {
	mu    sync.Mutex
	names map[string]struct{}
}

// maxKnown limits the memory for names that are used only once.
const maxKnown = 20_000

func (k *knownNames) has(name string) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	_, ok := k.names[name]
	return ok
}

// attempted adds the names of an attempt.
func (k *knownNames) attempted(outcomes []backend.Outcome) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.names == nil || len(k.names) >= maxKnown {
		k.names = make(map[string]struct{})
	}
	for _, o := range outcomes {
		k.names[o.Name] = struct{}{}
	}
}
