package job

import (
	"errors"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/job/notecall"
	"github.com/simba-go/simba/lock"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/session"
	"github.com/simba-go/simba/term"
)

// Env has the parts of a client that the actors of this package use. All fields but
// View and IsClosing are required.
type Env struct {
	Session, Store actor.Ref     // the actors of the client
	Timeout        time.Duration // of one call to the store, and the longest back-off
	MinBackoff     time.Duration // the first pause after a failure
	Sink           observe.Sink  // receives the events of the locks that protect notes
	Paced          bool          // Store is a batcher, which has the timeouts of the calls; see [NewBatcher]

	View      func() *session.Snapshot // like [BatcherConfig.Session]
	IsClosing func() bool              // reports whether the client has begun to close
}

// Close ends an actor of this package, after the release of its leases.
type Close struct{}

// ErrUnknown means that the store has not confirmed a write, which may still have happened.
var ErrUnknown = errors.New("simba: the outcome is unknown")

var (
	errNoAnswer = notecall.ErrNoAnswer
	errWaiting  = errors.New("simba: still waiting for the lease")
	errNotHeld  = errors.New("simba: the store does not list this client as the holder")
)

// IsWaiting reports whether the error of a [Result] says that the lease of its note was not won in time.
func IsWaiting(err error) bool { return errors.Is(err, errWaiting) }

// isFinal reports whether no retry follows the error of a [Result].
func isFinal(err error) bool {
	_, ended := err.(*term.EndedError)
	return ended || errors.Is(err, backend.ErrNoNotes)
}

// acquire starts a lock, which sends [lock.Acquired] when it has won, and [actor.Exited] at its end.
func acquire(ctx actor.Context, session actor.Ref, name string, sink observe.Sink) actor.Ref {
	return startLock(ctx, name, lock.New(lock.Config{Names: []string{name}, Session: session, Sink: sink}))
}

func startLock(ctx actor.Context, name string, behavior actor.Behavior) actor.Ref {
	ref := ctx.Spawn("lock "+name, behavior)
	ctx.Send(ref, actor.NewRequest(lock.Acquire{}, ctx.Self()))
	return ref
}

// release ends a lock, unless it is nil.
func release(ctx actor.Context, ref actor.Ref) {
	if ref != nil {
		ctx.Send(ref, actor.NewRequest(lock.Release{}, ctx.Self()))
	}
}

// TickKey is the key under which the context of a run has its simba.Tick. Package simbatest sets it
// too.
type TickKey struct{}
