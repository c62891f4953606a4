package actor_test

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"github.com/simba-go/simba/actor"
	_ "github.com/simba-go/simba/internal/testkit/testseed/rapidseed"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// testSystem is a system that records its dead letters and errors. Most tests run in a bubble of
// testing/synctest, where time is virtual, and a deadlock fails the test at once.
type testSystem struct {
	*actor.System
	t *testing.T

	mu      sync.Mutex
	letters []actor.Message
	errs    []error
}

// newSystem returns a system that is shut down when the test ends. The test fails if there are
// errors that it has not taken with errors.
func newSystem(t *testing.T, options ...actor.Option) *testSystem {
	t.Helper()
	o := &testSystem{t: t}
	o.System = actor.NewSystem(append([]actor.Option{
		actor.WithClock(actor.NewGoClock()),
		actor.WithDeadLetters(func(_ actor.Ref, msg actor.Message) {
			o.mu.Lock()
			defer o.mu.Unlock()
			o.letters = append(o.letters, msg)
		}),
		actor.WithErrors(func(err error) {
			o.mu.Lock()
			defer o.mu.Unlock()
			o.errs = append(o.errs, err)
		}),
	}, options...)...)
	t.Cleanup(func() {
		o.shutdown()
		if errs := o.errors(); len(errs) > 0 {
			t.Errorf("unexpected errors: %v", errs)
		}
	})
	return o
}

// shutdown ends the system. After that, the test can read the state of its actors.
func (o *testSystem) shutdown() {
	o.t.Helper()
	if err := o.Shutdown(context.Background()); err != nil {
		o.t.Fatal(err)
	}
}

// deadLetters returns the messages that were sent to actors that had ended.
func (o *testSystem) deadLetters() []actor.Message {
	o.mu.Lock()
	defer o.mu.Unlock()
	if n := o.DeadLetters(); n != uint64(len(o.letters)) {
		o.t.Errorf("%d dead letters counted, %d reported", n, len(o.letters))
	}
	return slices.Clone(o.letters)
}

// errors returns and removes the errors that were reported.
func (o *testSystem) errors() []error {
	o.mu.Lock()
	defer o.mu.Unlock()
	errs := o.errs
	o.errs = nil
	return errs
}

// onePanic returns and removes the reported panic. It fails the test unless there is exactly one
// error.
func (o *testSystem) onePanic() *actor.PanicError {
	o.t.Helper()
	errs := o.errors()
	var p *actor.PanicError
	if len(errs) != 1 || !errors.As(errs[0], &p) {
		o.t.Fatalf("reported: %v; want one *PanicError", errs)
	}
	return p
}

// recorder is a behaviour that records the messages that it receives, and then calls do with them.
// Tests read it when its actor has ended, or while the bubble is idle.
type recorder struct {
	received []actor.Message
	do       func(ctx actor.Context, msg actor.Message)
}

func (j *recorder) Receive(ctx actor.Context, msg actor.Message) {
	j.received = append(j.received, msg)
	if j.do != nil {
		j.do(ctx, msg)
	}
}

func equal(t *testing.T, what string, got, want []actor.Message) {
	t.Helper()
	if !slices.Equal(got, want) {
		t.Errorf("%s: got %v, want %v", what, got, want)
	}
}

func messages(msgs ...actor.Message) []actor.Message { return msgs }

// gate is a message that keeps an actor busy until the channel is closed.
type gate chan struct{}

// waitAtGates waits if msg is a gate, so that the test can fill the actor's mailbox.
func waitAtGates(_ actor.Context, msg actor.Message) {
	if g, ok := msg.(gate); ok {
		<-g
	}
}

// sleep advances the virtual time by d, and waits until all goroutines are idle. After that, the
// test can read the state of the actors.
func sleep(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}
