package notestore

import (
	"errors"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/session"
	"github.com/simba-go/simba/term"
)

// Env has the parts of a client that the actors of its jobs use. All fields but
// View and IsClosing are required.
type Env struct {
	Session, Store actor.Ref     // the actors of the client; Store is its batcher, which answers each call
	Timeout        time.Duration // of one call to the store, and the longest back-off
	MinBackoff     time.Duration // the first pause after a failure
	Sink           observe.Sink  // receives the events of the locks that protect notes

	View      func() *session.Snapshot // like [BatcherConfig.Session]
	IsClosing func() bool              // reports whether the client has begun to close
}

// Close ends an actor that works on notes, after the release of its leases.
type Close struct{}

// ErrUnknown means that the store has not confirmed a write, which may still have happened.
var ErrUnknown = errors.New("simba: the outcome is unknown")

var (
	// ErrNotHeld means that the store has refused a call, because the lease has a different holder or none.
	ErrNotHeld = errors.New("simba: the store does not list this client as the holder")
	errWaiting = errors.New("simba: still waiting for the lease")
)

// IsWaiting reports whether the error of a [Result] says that the lease of its note was not won in time.
func IsWaiting(err error) bool { return errors.Is(err, errWaiting) }

// IsFinal reports whether no retry follows the error of a [Result].
func IsFinal(err error) bool {
	_, ended := err.(*term.EndedError)
	return ended || errors.Is(err, backend.ErrNoNotes)
}
