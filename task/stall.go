//deterministic:ignore this file reads the stacks of goroutines

package task

import (
	"bytes"
	"context"
	"fmt"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/simba-go/simba/internal/watchdog"
)

// ErrStalled is the cause when the context of work was cancelled because its watchdog has expired.
var ErrStalled = watchdog.ErrStalled

// StalledResult returns what counts as the result of a function that has stalled, and then returned
// err. late says that its term was not valid any more.
func StalledResult(err error, late bool) error {
	_, panicked := err.(*PanicError)
	switch {
	case err == nil && late:
		return ErrStalled
	case err == nil, err == ErrStalled, panicked:
		return err
	}
	return &stalledError{err}
}

// stalledError matches ErrStalled and the function's own error.
type stalledError struct{ own error }

func (e *stalledError) Unwrap() []error { return []error{ErrStalled, e.own} }

func (e *stalledError) Error() string {
	if e.own == context.Canceled {
		return ErrStalled.Error()
	}
	return fmt.Sprintf("%v: %v", ErrStalled, e.own)
}

// Goroutine returns the id of the calling goroutine. That takes some microseconds.
func Goroutine() uint64 { return goroutine() }

const (
	// stackInterval is the shortest time between two dumps, each of which stops all goroutines.
	stackInterval = time.Minute
	// maxDump limits the memory for the stacks of all goroutines.
	maxDump = 64 << 20
)

// Stacks takes the stacks of other goroutines. The zero value is ready, and safe for concurrent use.
type Stacks struct {
	mu   sync.Mutex
	last time.Time
}

// Of returns the stacks of the goroutines with these ids. It returns "" if they have ended, or if its
// last dump was less than a minute ago.
func (s *Stacks) Of(ids ...uint64) string {
	if !s.takeTurn() {
		return ""
	}
	var found [][]byte
	for stack := range bytes.SplitSeq(allStacks(), []byte("\n\n")) {
		if slices.Contains(ids, goroutineOf(stack)) {
			found = append(found, stack)
		}
	}
	return string(bytes.Join(found, []byte("\n\n")))
}

func (s *Stacks) takeTurn() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.last.IsZero() && time.Since(s.last) < stackInterval {
		return false
	}
	s.last = time.Now()
	return true
}

func allStacks() []byte {
	const typicalStack = 2 << 10
	for size := min(max(runtime.NumGoroutine(), 32)*typicalStack, maxDump); ; size = min(4*size, maxDump) {
		dump := make([]byte, size)
		if n := runtime.Stack(dump, true); n < size || size == maxDump {
			return dump[:n]
		}
	}
}
