// Package namelock lets the calls of a session take turns for each name. A driver needs this if a call takes several requests: otherwise one
// call could delete the lease that another one has just won (ADR 5).
package namelock

import (
	"context"
	"slices"
	"sync"
)

// Set has the names on which calls work. The zero value is an empty set. It is safe for concurrent use.
type Set struct {
	mu       sync.Mutex
	busy     map[string]bool
	unlocked chan struct{} // closed at the next Unlock; nil if no call waits
}

// Lock waits until no other call works on one of the names, and locks all of them. If ctx is done first, it locks none, and returns
// the cause of ctx.
func (s *Set) Lock(ctx context.Context, names ...string) error {
	for {
		unlocked := s.tryLock(names)
		if unlocked == nil {
			return nil
		}
		select {
		case <-unlocked:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// tryLock returns nil if it has locked the names, and otherwise a channel that is closed when another try may succeed.
func (s *Set) tryLock(names []string) <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	if slices.ContainsFunc(names, func(name string) bool { return s.busy[name] }) {
		if s.unlocked == nil {
			s.unlocked = make(chan struct{})
		}
		return s.unlocked
	}
	if s.busy == nil {
		s.busy = make(map[string]bool)
	}
	for _, name := range names {
		s.busy[name] = true
	}
	return nil
}

// Unlock unlocks the names of a call of Lock.
func (s *Set) Unlock(names ...string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, name := range names {
		delete(s.busy, name)
	}
	if s.unlocked != nil {
		close(s.unlocked)
		s.unlocked = nil
	}
}
