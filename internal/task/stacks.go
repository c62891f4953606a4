//deterministic:ignore this file reads the stacks of goroutines

package task

import (
	"bytes"
	"fmt"
	"runtime"
	"slices"
	"strconv"
	"sync"
	"time"
)

// Goroutine returns the id of the calling goroutine. That takes some microseconds.
func Goroutine() uint64 { return goroutine() }

const (
	// stackInterval is the shortest time between two dumps, each of which stops all goroutines.
	stackInterval = time.Minute
	// maxDump limits the memory for the stacks of all goroutines.
	maxDump = 64 << 20
	// maxStacks is the size up to which the stacks of workers are added to one line of the log.
	maxStacks = 32 << 10
)

// Stacks takes the stacks of other goroutines. The zero value is ready, and safe for concurrent use.
type Stacks struct {
	mu   sync.Mutex
	last time.Time
}

// Of returns the stacks of the goroutines with these ids, and of the workers that they have started.
// It returns "" if those have ended, or if its last dump was less than a minute ago.
func (s *Stacks) Of(ids ...uint64) string {
	if !s.takeTurn() {
		return ""
	}
	var own, workers [][]byte
	startedBy := make(map[uint64][][]byte)
	for stack := range bytes.SplitSeq(bytes.TrimSpace(allStacks()), []byte("\n\n")) {
		if slices.Contains(ids, GoroutineOf(stack)) {
			own = append(own, stack)
		} else if creator := creatorOf(stack); creator != 0 {
			startedBy[creator] = append(startedBy[creator], stack)
		}
	}
	for _, id := range ids {
		workers = append(workers, startedBy[id]...)
		delete(startedBy, id) // ids may have it twice
	}
	for i := 0; i < len(workers); i++ {
		workers = append(workers, startedBy[GoroutineOf(workers[i])]...)
	}
	return string(bytes.TrimSpace(appendWorkers(bytes.Join(own, []byte("\n\n")), workers)))
}

// creatorOf returns the goroutine that has started the one of stack. It returns 0 for that of an
// actor, which may go on to start unrelated work.
func creatorOf(stack []byte) uint64 {
	_, line, _ := bytes.Cut(stack, []byte("\ncreated by "))
	line, _, _ = bytes.Cut(line, []byte("\n"))
	function, number, _ := bytes.Cut(line, []byte(" in goroutine "))
	if bytes.Contains(function, []byte("simba/actor.")) {
		return 0
	}
	id, _ := strconv.ParseUint(string(number), 10, 64)
	return id
}

// appendWorkers adds one stack for each place at which workers are, so that the idle ones of a pool
// leave room for the one that hangs.
func appendWorkers(text []byte, workers [][]byte) []byte {
	shown := make(map[string]bool)
	for _, stack := range workers {
		if place := placeOf(stack); !shown[place] && len(text)+len(stack) < maxStacks {
			shown[place] = true
			text = fmt.Appendf(text, "\n\n%s", stack)
		}
	}
	if omitted := len(workers) - len(shown); omitted > 0 {
		text = fmt.Appendf(text, "\n\nfurther goroutines of this work: %d", omitted)
	}
	return text
}

// placeOf returns the files and lines of a stack, without its ids and arguments.
func placeOf(stack []byte) string {
	var place []byte
	for line := range bytes.Lines(stack) {
		if line[0] == '\t' {
			place = append(place, line...)
		}
	}
	return string(place)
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
