package pgtest

import (
	"context"
	"testing/synctest"
)

// realTime runs functions outside of the synctest bubble of their caller. Timeouts and the checks of
// certificates need the real clock. Virtual time stands still while a caller waits.
type realTime struct {
	steps   chan func(context.Context) error
	results chan error
}

func startRealTime() *realTime {
	r := &realTime{steps: make(chan func(context.Context) error), results: make(chan error)}
	go func() {
		for step := range r.steps {
			ctx, cancel := context.WithTimeout(context.Background(), answerTimeout)
			r.results <- step(ctx)
			cancel()
		}
	}()
	return r
}

// run returns the result of step, which must use no channel or timer of the bubble.
func (r *realTime) run(step func(context.Context) error) error {
	r.steps <- step
	return <-r.results
}

func (r *realTime) stop() { close(r.steps) }

// isTimeVirtual reports whether the caller runs in a synctest bubble. Outside of one, Wait panics.
func isTimeVirtual() (isVirtual bool) {
	defer func() { isVirtual = recover() == nil }()
	synctest.Wait()
	return true
}
