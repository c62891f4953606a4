package simbatest

import (
	"runtime"

	"github.com/simba-go/simba/fence"
)

// ErrLostAnswer is the error of an effect whose request or answer [Check] has dropped. As after a
// timeout, the caller does not know whether the effect has happened. It matches [fence.ErrUnknown],
// like the error of a real guard.
var ErrLostAnswer error = lostAnswer{}

type lostAnswer struct{}

func (lostAnswer) Error() string { return "simbatest: no answer; the outcome is unknown" }
func (lostAnswer) Unwrap() error { return fence.ErrUnknown }

// Effect is the hook that a fake resource calls for each read and write of the process. It calls
// apply and returns its error. what describes the effect in the story of a failure.
//
// While the process is paused, Effect blocks. If it has crashed, Effect ends the calling goroutine
// with [runtime.Goexit]. In [Check], an effect takes 10 to 30 ms of virtual time, a fault can come
// right before or after apply, and the error may be [ErrLostAnswer]. That error also replaces Goexit
// in a driver that database/sql has called for a transaction, a connection or rows, unless the
// goroutine goes on for over 100 statements.
//
// Calls of apply never overlap, so a fake needs no lock. apply must not block or call Effect. The
// caller must not hold a sync.Mutex that another goroutine wants: virtual time cannot pass then.
func (p *Process) Effect(what string, apply func() error) error {
	return p.effect(what, func() (string, error) { return "", apply() })
}

// effect is [Process.Effect] with a result for the story.
func (p *Process) effect(what string, apply func() (result string, err error)) error {
	if p.trial != nil {
		return p.trial.effect(p, what, apply)
	}
	p.awaitTurn()
	p.cluster.effects.Lock()
	defer p.cluster.effects.Unlock()
	_, err := apply()
	return err
}

// Go calls f on a new goroutine of the process. In [Check], such goroutines start one after the
// other, so their order is the same in each run, and a panic in one of them fails only that case.
func (p *Process) Go(f func()) {
	if p.trial == nil {
		go f()
		return
	}
	p.node.call(func() {
		go func() {
			defer p.trial.reportPanic(p)
			p.node.submit(submission{source: fromGoroutine, goroutine: goroutineID(), startsCode: true, event: &event{run: func() {}}})
			f()
		}()
	})
}

// awaitTurn waits while the process is paused, and ends the goroutine if it has crashed.
func (p *Process) awaitTurn() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for p.condition.paused && !p.condition.crashed {
		p.changed.Wait()
	}
	if p.condition.crashed {
		runtime.Goexit()
	}
}
