package mysql

import (
	"sync"

	"github.com/simba-go/simba/backend"
)

// contention has the names for which other sessions probably wait, because one of this store had to.
// The prepared statements would change nothing then, and cost a round trip. It only chooses between
// statements that have the same effect, so it may forget names. It is safe for concurrent use.
type contention struct {
	mu        sync.Mutex
	hasWaited map[string]bool // since the last release of the name
}

// maxContended limits the memory for names that are used only once.
const maxContended = 20_000

func (c *contention) has(name string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	_, ok := c.hasWaited[name]
	return ok
}

// attempted adds the names for which a session waits, and removes those that it has won without a wait.
func (c *contention) attempted(outcomes []backend.Outcome) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.hasWaited == nil || len(c.hasWaited) >= maxContended {
		c.hasWaited = make(map[string]bool)
	}
	for _, o := range outcomes {
		if o.Queued {
			c.hasWaited[o.Name] = true
		} else if o.Won && !c.hasWaited[o.Name] {
			delete(c.hasWaited, o.Name)
		}
	}
}

// release records the release of a name, and reports whether a session had waited for that lease.
func (c *contention) release(name string) (hadWaited bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if hadWaited = c.hasWaited[name]; hadWaited {
		c.hasWaited[name] = false
	}
	return hadWaited
}
