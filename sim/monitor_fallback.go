package sim

import (
	"slices"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/internal/slots"
	"github.com/simba-go/simba/term"
)

// ExpectNoFallback makes each fallback violate [FallbacksEnd] once the time d has passed. Call it
// when the last fault has ended.
func (m *Monitor) ExpectNoFallback(d time.Duration) {
	m.fallbacks = fallbackWindow{isClosing: true, lastFault: m.cluster.Now(), length: d}
}

// AllowFallbacks undoes [Monitor.ExpectNoFallback]. Call it before a further fault.
func (m *Monitor) AllowFallbacks() { m.fallbacks = fallbackWindow{} }

// fallbackWindow is the time in which clients may act as if the store fails. The zero value has no
// end.
type fallbackWindow struct {
	isClosing bool
	lastFault actor.Instant // in true time
	length    time.Duration // after lastFault
}

// onFallback is called when a client has given a caller an answer that is only right while the
// store fails. The client is the subject of what.
func (m *Monitor) onFallback(c *Client, what string) {
	w := m.fallbacks
	if since := m.cluster.Now().Sub(w.lastFault); w.isClosing && since >= w.length {
		m.violateOn(c.Node, FallbacksEnd, "%s %v after the last fault", what, since)
	}
}

// localPermit is a permit without a lease.
type localPermit struct {
	name string // of the semaphore
	term *term.Term
}

// onLocalPermit checks a new local permit against the others of the current process.
func (m *Monitor) onLocalPermit(c *Client, r slots.Request, t *term.Term) {
	m.Occurred[LocalPermit]++
	m.onFallback(c, "grants a local permit")
	share, held := 0, 1
	if r.OrLocal {
		share = max(1, r.Limit/r.Replicas)
	}
	c.localPermits = slices.DeleteFunc(c.localPermits, func(p localPermit) bool { return !p.term.Valid() })
	for _, other := range c.localPermits {
		if other.name == r.Name {
			held++
		}
	}
	if held > share {
		m.violateOn(c.Node, WithinShare, "grants local permit %d of %q, with a share of %d", held, r.Name, share)
	}
	c.localPermits = append(c.localPermits, localPermit{r.Name, t})
}
