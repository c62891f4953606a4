package taskresult

import (
	"errors"
	"testing"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/term"
)

// hookedClock stands still, and calls a function for each reading.
type hookedClock func()

func (hook hookedClock) Now() actor.Instant {
	hook()
	return 0
}

// A clock that sleeps under a mutex would keep virtual time from passing.
func TestClockIsNotReadUnderTheMutex(t *testing.T) {
	r := &Recorder{Client: Client{RenewInterval: time.Hour, Tell: func(actor.Message) {}}, Failures: new(Failures)}
	clock := hookedClock(func() {
		if !r.mu.TryLock() {
			t.Error("the recorder holds its mutex")
			return
		}
		r.mu.Unlock()
	})
	held := term.New("outbox", "session", 1, term.NewDeadline(clock, actor.Instant(time.Minute)))
	r.Run(t.Context(), held, func() error {
		r.Stalled(held, errors.New("stalled"))
		return nil
	})
}
