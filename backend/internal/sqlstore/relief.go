package sqlstore

import (
	"context"
	"sync"
	"time"
)

// reliefPause is the shortest time between two sweeps of a [Relief].
const reliefPause = time.Second

// Relief frees space in a store that is full. A client sweeps when it writes notes, and on a full
// store it does not get that far. The zero value is ready, and safe for concurrent use.
type Relief struct {
	mu   sync.Mutex
	next time.Time
}

// Sweep follows a call that has failed for lack of space. It calls sweep, unless it has just done
// so. Therefore a sweep that fails for the same reason causes no further one.
func (r *Relief) Sweep(ctx context.Context, sweep func(context.Context) (more bool, err error)) {
	if !r.mu.TryLock() {
		return
	}
	defer r.mu.Unlock()
	if time.Now().Before(r.next) {
		return
	}
	_, _ = sweep(ctx) // the caller reports that the store is full
	r.next = time.Now().Add(reliefPause)
}
