package programs_test

import (
	"context"
	"sync/atomic"
	"time"
)

// The measures that count calls to the store.
const (
	read  = "store calls: reads"
	write = "store calls: writes"
)

// A network delays and counts the calls of the replicas to the store. The nil network does neither.
type network struct {
	latency      time.Duration
	clock        *clock
	ledger       *ledger
	stalledUntil atomic.Int64 // in Unix nanoseconds
}

// stall holds back all calls for d.
func (n *network) stall(d time.Duration) {
	n.stalledUntil.Store(time.Now().Add(d).UnixNano())
}

// pass waits until a read or a write has reached the store.
func (n *network) pass(ctx context.Context, kind string) error {
	if n == nil {
		return nil
	}
	n.ledger.add(kind, 1)
	stall := max(time.Until(time.Unix(0, n.stalledUntil.Load())), 0)
	jitter := time.Duration(n.clock.Random(int64(time.Millisecond)))
	return sleep(ctx, stall+n.latency+time.Millisecond+jitter)
}
