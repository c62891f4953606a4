// Package room removes expired notes from a store that is full. Clients cannot be relied on for
// that: they sweep only after they have opened a session, which a full store refuses.
package room

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/simba-go/simba/backend/internal/lifetime"
)

const (
	// pause is the shortest time between two sweeps.
	pause = time.Second
	// stepTimeout limits one step of a sweep.
	stepTimeout = time.Minute
)

// ErrUnfinished means that a sweep continues in the background.
var ErrUnfinished = errors.New("expired keys are still being removed")

// Step removes some expired notes, and reports whether there may be more.
type Step func(context.Context) (more bool, err error)

// Maker runs one sweep at a time. The zero value is ready, and safe for concurrent use.
//
// A sweep cannot help if too few notes have expired, or if the disk has no room for the server's
// log.
type Maker struct {
	mu   sync.Mutex
	last *sweep
}

// sweep is a series of steps. Its other fields are set when done is closed.
type sweep struct {
	done  chan struct{}
	ended time.Time
	err   error
}

// Make repeats step in the background until nothing is left to remove, unless a sweep is running
// or has just ended. It waits for that sweep, for up to half of the time that ctx has left, and
// returns nil if it was complete. A long sweep outlasts the call, and ends with life.
func (m *Maker) Make(ctx context.Context, life *lifetime.Lifetime, step Step) error {
	s := m.begin(life, step)
	if deadline, ok := ctx.Deadline(); ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Until(deadline)/2)
		defer cancel()
	}
	select {
	case <-s.done:
		return s.err
	case <-ctx.Done():
	case <-life.Done():
	}
	return ErrUnfinished
}

func (m *Maker) begin(life *lifetime.Lifetime, step Step) *sweep {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.last == nil || m.last.isOld() {
		s := &sweep{done: make(chan struct{})}
		life.Go(func(ctx context.Context) { s.run(ctx, step) })
		m.last = s
	}
	return m.last
}

func (s *sweep) isOld() bool {
	select {
	case <-s.done:
		return time.Since(s.ended) >= pause
	default:
		return false
	}
}

func (s *sweep) run(ctx context.Context, step Step) {
	defer close(s.done)
	if err := Repeat(ctx, step); err != nil {
		s.err = fmt.Errorf("expired keys cannot be removed: %w", err)
	}
	s.ended = time.Now()
}

// Repeat repeats a step until it fails or has nothing more to do.
func Repeat(ctx context.Context, step Step) error {
	for {
		stepCtx, cancel := context.WithTimeout(ctx, stepTimeout)
		more, err := step(stepCtx)
		cancel()
		if err != nil || !more {
			return err
		}
	}
}
