package mysql

import (
	"sync"

	"github.com/simba-go/simba/backend"
)

// hints has a value for each of some names. It only chooses between statements that have the same
// effect, so it may forget names. It is safe for concurrent use.
type hints[V any] struct {
	mu     sync.Mutex
	byName map[string]V
}

// maxHints limits the memory for names that are used only once.
const maxHints = 20_000

func (h *hints[V]) has(name string) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	_, ok := h.byName[name]
	return ok
}

// update lets change add or remove names. If there are too many, it first forgets all.
func (h *hints[V]) update(change func(byName map[string]V)) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.byName == nil || len(h.byName) >= maxHints {
		h.byName = make(map[string]V)
	}
	change(h.byName)
}

// knownNames has the names that probably have a row, because this store has met them. The prepared
// statement cannot insert a row, so it would cost each new name a round trip.
type knownNames struct{ hints[struct{}] }

// attempted adds the names of an attempt.
func (k *knownNames) attempted(outcomes []backend.Outcome) {
	k.update(func(names map[string]struct{}) {
		for _, o := range outcomes {
			names[o.Name] = struct{}{}
		}
	})
}

// contention has the names for which other sessions probably wait, because one of this store had to.
// The prepared statements would change nothing then, and cost a round trip. The value says that a
// session has waited since the last release of the name.
type contention struct{ hints[bool] }

// attempted adds the names for which a session waits, and removes those that it has won without a wait.
func (c *contention) attempted(outcomes []backend.Outcome) {
	c.update(func(hasWaited map[string]bool) {
		for _, o := range outcomes {
			if o.Queued {
				hasWaited[o.Name] = true
			} else if o.Won && !hasWaited[o.Name] {
				delete(hasWaited, o.Name)
			}
		}
	})
}

// release records the release of a name, and reports whether a session had waited for that lease.
func (c *contention) release(name string) (hadWaited bool) {
	c.update(func(hasWaited map[string]bool) {
		if hadWaited = hasWaited[name]; hadWaited {
			hasWaited[name] = false
		}
	})
	return hadWaited
}
