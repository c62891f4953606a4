package etcd

import (
	"context"
	"sync/atomic"
	"time"
)

// priority lets a late renewal go before the other calls of its session. A renewal takes two to five
// requests, one after another, on the connection that all calls share. If each of them queued behind
// new calls, a slow link would end the session, although each single request is in time.
//
// The zero value is ready, and safe for concurrent use.
type priority struct {
	last atomic.Pointer[runningRenewal]
}

// runningRenewal is a renewal that has begun, and may have ended.
type runningRenewal struct {
	lateAt time.Time
	ended  chan struct{}
}

// beginRenewal notes a renewal, which is late after a quarter of the time that ctx has left.
func (p *priority) beginRenewal(ctx context.Context) (end func()) {
	deadline, ok := ctx.Deadline()
	if !ok {
		return func() {}
	}
	r := &runningRenewal{lateAt: time.Now().Add(time.Until(deadline) / 4), ended: make(chan struct{})}
	p.last.Store(r)
	return func() { close(r.ended) }
}

// giveWay waits for the end of the last renewal if that is late, but for at most half of the time
// that ctx has left. The caller needs the rest.
func (p *priority) giveWay(ctx context.Context) {
	r := p.last.Load()
	if r == nil || r.hasEnded() || time.Now().Before(r.lateAt) {
		return
	}
	if deadline, ok := ctx.Deadline(); ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Until(deadline)/2)
		defer cancel()
	}
	select {
	case <-r.ended:
	case <-ctx.Done():
	}
}

func (r *runningRenewal) hasEnded() bool {
	select {
	case <-r.ended:
		return true
	default:
		return false
	}
}
