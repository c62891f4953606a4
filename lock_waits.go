package simba

import (
	"cmp"
	"errors"
	"time"

	"github.com/simba-go/simba/internal/client/access"
)

// addWaitObserver implements [access.Parts.ObserveWaits].
func (c *Client) addWaitObserver(observer func(access.Wait)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	all := observer
	if earlier := c.waitObserver.Load(); earlier != nil {
		all = func(w access.Wait) { (*earlier)(w); observer(w) }
	}
	c.waitObserver.Store(&all)
}

// beginWait returns the time for reportWait, which is zero if the client has no observer.
func (c *Client) beginWait() time.Time {
	if c.waitObserver.Load() == nil {
		return time.Time{}
	}
	return time.Now()
}

// reportWait reports a call for a lock of this kind that has returned err. The kind of a plain lock is
// empty. A call with an invalid argument, or of a closed client, has not waited.
func (c *Client) reportWait(kind string, began time.Time, err error) {
	if began.IsZero() || err != nil && !errors.Is(err, ErrNotAcquired) {
		return
	}
	w := access.Wait{Kind: cmp.Or(kind, "lock"), Took: time.Since(began)}
	if _, held := errors.AsType[*HeldError](err); held {
		w.Refusal = "held"
	} else if err != nil {
		w.Refusal = "error"
	}
	(*c.waitObserver.Load())(w)
}
