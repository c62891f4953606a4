// Package batchsize has the one rule for how many names a call to the store may have.
//
// A store undoes a call that exceeds its timeout. If the call were repeated at the same size, a
// store that is only slow would never get anything done.
package batchsize

import (
	"cmp"
	"time"

	"github.com/simba-go/simba/backend"
)

// Min is the size below which batches do not shrink. If such a call times out, its size is not the
// cause.
const Min = 8

// Limit is the largest size of the calls of one kind. The zero value allows [backend.MaxBatch].
//
// Invariant: the size is from [Min] to backend.MaxBatch. It falls only after a timeout, and rises
// only to a size that a successful call suggests will fit into the timeout.
type Limit struct {
	reduced int // 0 if the size is backend.MaxBatch
}

// Call is a call that has ended.
type Call struct {
	Size    int           // the number of its names
	Took    time.Duration // until its answer or its timeout
	Timeout time.Duration // that it had
	Failed  bool          // it has ended with an error
}

// Size returns the number of names that the next call may have.
func (l *Limit) Size() int { return cmp.Or(l.reduced, backend.MaxBatch) }

// Within is like Size, but also applies one of the store's [backend.BatchLimits]. A reduced limit
// ignores that, because only growing calls can show that a distant store has recovered.
func (l *Limit) Within(storeLimit int) int {
	if storeLimit <= 0 || l.IsReduced() {
		return l.Size()
	}
	return min(storeLimit, l.Size())
}

// IsReduced reports whether a call has timed out, and the store has not recovered since.
func (l *Limit) IsReduced() bool { return l.reduced != 0 }

// Observe adapts the limit to a call that has ended. A failure after half of the timeout counts as
// a timeout, because a server or a proxy may give up before the client does.
func (l *Limit) Observe(c Call) {
	switch {
	case c.Failed && c.Took >= c.Timeout/2 && c.Size > Min:
		l.reduced = max(Min, min(l.Size(), c.Size/4))
	case !c.Failed && l.IsReduced():
		l.reduced = max(l.reduced, min(2*l.reduced, c.nextSize()))
		if l.reduced >= backend.MaxBatch {
			l.reduced = 0
		}
	}
}

// nextSize returns the size that would take a quarter of the timeout, if each name costs the same.
// That leaves time for the calls of other kinds. If the time goes into the round trip instead,
// larger calls cost no more. So a call that took less than half of its time allows one that is a
// little larger.
func (c Call) nextSize() int {
	size := int(min(float64(c.Size)*float64(c.Timeout/4)/float64(max(c.Took, 1)), backend.MaxBatch))
	if c.Took < c.Timeout/2 {
		return max(size, c.Size+c.Size/8)
	}
	return size
}
