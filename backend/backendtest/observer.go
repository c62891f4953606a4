package backendtest

import (
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"
)

// observer finds out from stack traces whether a store's code waits. Durations could not tell a
// wait for a fast server from a computation on a slow machine.
type observer struct {
	goroutines sync.Map // such as "goroutine 7"
}

// observe calls f, whose waits count.
func (o *observer) observe(f func()) {
	var trace [64]byte
	goroutine, _, _ := strings.Cut(string(trace[:runtime.Stack(trace[:], false)]), " [")
	o.goroutines.Store(goroutine, true)
	f()
}

// waits repeats work, which leads to calls of observe. If it finds these in one of the states several
// times, it returns a stack trace. It returns nothing as soon as work returns false.
func (o *observer) waits(work func() bool, states ...string) (stack string) {
	result := make(chan string, 1)
	stop := make(chan struct{})
	defer close(stop)
	go func() { result <- o.sample(stop, states) }()
	for work() {
		select {
		case stack := <-result:
			return stack
		default:
			runtime.Gosched()
		}
	}
	return ""
}

func (o *observer) sample(stop <-chan struct{}, states []string) string {
	const samples, enough = 40, 3
	dump := make([]byte, 4<<20)
	found := 0
	for i := range samples {
		select {
		case <-stop:
			return ""
		case <-time.After(500 * time.Microsecond):
		}
		for range i { // a timer of the store may have fired together with this one
			runtime.Gosched()
		}
		for stack := range strings.SplitSeq(string(dump[:runtime.Stack(dump, true)]), "\n\n") {
			goroutine, state := stateOf(stack)
			_, observed := o.goroutines.Load(goroutine)
			waiting := slices.ContainsFunc(states, func(s string) bool { return strings.HasPrefix(state, s) })
			if observed && waiting && strings.Contains(stack, "(*observer).observe") {
				if found++; found == enough {
					return stack
				}
			}
		}
	}
	return ""
}

// stateOf returns the goroutine of a stack trace, and a text that begins with its state.
func stateOf(stack string) (goroutine, state string) {
	header, frames, _ := strings.Cut(stack, "\n")
	goroutine, state, _ = strings.Cut(header, " [")
	// The runtime often fires the store's timer together with that of the sample. The goroutine is
	// then runnable, but has not left its sleep.
	if strings.HasPrefix(frames, "time.Sleep(") {
		state = "sleep"
	}
	return goroutine, state
}
