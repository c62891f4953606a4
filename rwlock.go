package simba

import (
	"context"

	"github.com/simba-go/simba/internal/slots"
	"github.com/simba-go/simba/lock"
)

// ReadersError means that 500 clients hold the read lock of Name, and no more can.
type ReadersError = slots.ReadersError

// RWLock is held by one writer, or by any number of readers in up to 500 clients. Readers that come
// after a waiting writer wait behind it. So, as with [sync.RWMutex], a reader must not wait for the
// same lock again, for reading or for writing. All methods are safe for concurrent use.
//
// A waiter that crashes can delay the others for up to a lease duration. A try gives up on it after
// at most 2.5 s, and simba status shows it as NEXT.
//
// A name leaves nothing in the store. Only if more than 16 clients read at the same time, it has
// one record, which expires 36 hours after the last use.
type RWLock struct {
	client      *Client
	read, write slots.Request
}

// RWLock returns the read-write lock with this name. It does not call the store: the
// methods report an invalid name.
//
// A plain lock of the same name excludes a writer, but no reader. So a client that holds one of the
// two gets a [*NameError] for the other.
func (c *Client) RWLock(name string) *RWLock {
	read, write := slots.Request{Name: name, Kind: slots.Read}, slots.Request{Name: name, Kind: slots.Write}
	return &RWLock{c, read, write}
}

// Lock waits for the write lock, like [Client.Lock]. Its token is greater than those of all earlier
// writers and plain locks of the name.
func (l *RWLock) Lock(ctx context.Context) (*Lock, error) {
	return l.client.request(ctx, l.write, lock.Acquire{})
}

// TryLock returns a [*HeldError] instead of waiting for a holder, like [Client.TryLock].
func (l *RWLock) TryLock(ctx context.Context) (*Lock, error) {
	return l.client.request(ctx, l.write, lock.Acquire{Once: true})
}

// WithLock runs fn while holding the write lock, like [Client.WithLock].
func (l *RWLock) WithLock(ctx context.Context, fn TaskFunc) error {
	return l.client.withRequest(ctx, l.write, fn)
}

// RLock waits for a read lock, like [Client.Lock]; the error may also match a [*ReadersError]. The
// readers of a client share one lease, whose token is of no use for fencing.
func (l *RWLock) RLock(ctx context.Context) (*Lock, error) {
	return l.client.request(ctx, l.read, lock.Acquire{})
}

// TryRLock returns a [*HeldError] if a writer holds the lock or waits for it, like [Client.TryLock].
func (l *RWLock) TryRLock(ctx context.Context) (*Lock, error) {
	return l.client.request(ctx, l.read, lock.Acquire{Once: true})
}

// WithRLock runs fn while holding a read lock, like [Client.WithLock].
func (l *RWLock) WithRLock(ctx context.Context, fn TaskFunc) error {
	return l.client.withRequest(ctx, l.read, fn)
}
