// Package resource connects simbatest to resources that need more than Process.Effect, because they
// have connections, and requests that wait for each other.
package resource

import "time"

// Host is one life of a process in a case of simbatest.Check. Its methods do not wait. All functions
// that they take run on the scheduler's goroutine, in an order that the seed decides, and not after
// the case has failed.
type Host interface {
	// Name returns the name of the process.
	Name() string
	// Died is closed when the process has crashed or exited.
	Died() <-chan struct{}
	// OnDeath calls f after the death of the process.
	OnDeath(f func())
	// Effect is like Process.Effect, and passes its error to done, unless the process has died.
	Effect(what string, apply func() (result string, err error), done func(error))
	// Call calls f when the process is not paused, unless it has died. No fault hits f. label orders
	// the calls of one instant.
	Call(label string, f func())
	// Later calls f after the latency of an effect, even if the process is paused or has died. It
	// is for work that a server finishes by itself. No fault hits f. Only the functions above may
	// call it. An effect that calls it must change nothing that a property can see, unless it also
	// calls Report. f runs early if a Process.Effect comes first.
	Later(f func())
	// After calls f after d, even if the process is paused or has died. No fault hits f. Only the
	// functions above may call it.
	After(d time.Duration, f func())
	// ChooseEOF reports whether a connection that has lost an answer ends with a bare io.EOF instead
	// of a reset. A check tries both. Only the functions above may call it.
	ChooseEOF() bool
	// Report adds a consequence of the current function to the story, as an effect of this process.
	// Only the functions above may call it.
	Report(what, result string, err error)
}

// HostOf returns the host of a *simbatest.Process, or nil outside of Check. simbatest sets it.
var HostOf func(process any) Host

// Abort is the value of a panic that ends the whole check with Err, because the test or its
// environment is wrong. The setup, a property and the functions of a [Host] may use it.
type Abort struct{ Err error }

// Error returns the text of Err.
func (a Abort) Error() string { return a.Err.Error() }
