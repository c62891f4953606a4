package teststore

import (
	"context"
	"net"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/simba-go/simba/backend/memory"
)

// Restart makes a store refuse connections for a while, as a server does that restarts with its
// data. The zero value refuses none. It is safe for concurrent use.
type Restart struct{ end atomic.Int64 }

// Begin refuses all calls from now on, for the duration d.
func (r *Restart) Begin(d time.Duration) { r.end.Store(time.Now().Add(d).UnixNano()) }

// Around returns store with the refusals.
func (r *Restart) Around(store *memory.Store) *Driver {
	return Intercept(store, Before(func(context.Context, *Call) error {
		if time.Now().UnixNano() < r.end.Load() {
			return &net.OpError{Op: "dial", Net: "tcp", Err: syscall.ECONNREFUSED}
		}
		return nil
	}))
}
