// Package taskend notices a task that has returned nil by itself, so that the default policy keeps a
// lease without work.
package taskend

import (
	"context"
	"sync"
	"time"

	"github.com/simba-go/simba/term"
)

// longestSetUp is the time within which a task of Run that only sets something up returns.
const longestSetUp = time.Minute

// Warning warns once about the tasks of one call of Run or Share. All exported fields are required.
type Warning struct {
	// Delay is the time from the return to the warning. A handover may be about to begin: the task may
	// have asked for it, or have seen SIGTERM before the call of Close.
	Delay     time.Duration
	IsClosing func() bool      // reports whether Close of the client has begun
	Log       func(*term.Term) // logs the warning

	once sync.Once
}

// TaskReturned takes the result of a task of Run that began at this time.
func (w *Warning) TaskReturned(ctx context.Context, t *term.Term, began time.Time, err error) {
	if isSetUp := time.Since(began) < longestSetUp && term.Watchdog(t) == nil; !isSetUp {
		w.PartitionReturned(ctx, t, err)
	}
}

// PartitionReturned takes the result of a task of Share.
func (w *Warning) PartitionReturned(ctx context.Context, t *term.Term, err error) {
	if err != nil || ctx.Err() != nil {
		return
	}
	time.AfterFunc(w.Delay, func() {
		if !w.IsClosing() && t.Valid() {
			w.once.Do(func() { w.Log(t) })
		}
	})
}
