package job

import (
	"errors"
	"fmt"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/lock"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/term"
)

// OnceConfig configures one call of Once. All fields are required.
type OnceConfig struct {
	Env
	Name, Key string       // the arguments of Once
	Caller    actor.Ref    // receives at most one [Run], and then one [Finished]
	KeySink   observe.Sink // receives the events of the key's lock
	// Patience is how long the call tries to record a success. It should exceed a lease, because a
	// process may die while it holds the bucket.
	Patience time.Duration
}

// The messages between a call of Once and its caller.
type (
	// Run makes the caller run the function under Term, and send [Returned].
	Run struct{ Term *term.Term }
	// Returned has the result of the function, Err.
	Returned struct{ Err error }
	// GiveUp ends the call with Err, unless [Run] was sent.
	GiveUp struct{ Err error }
	// Finished is the last message to the caller. Err is nil if the store lists the key as complete.
	Finished struct{ Err error }

	recordTimeout  struct{}
	releaseTimeout struct{}
)

// maxReadFailures is the number of failed reads in a row after which a call returns the error.
const maxReadFailures = 8

var errAborted = errors.New("simba: the client has stopped")

// NewOnce returns the actor of one call of Once.
//
// The function starts only after a read of the bucket under the key's lease, and a success is
// written only if the bucket was locked while that lease was valid. The next holder of the key
// locks the bucket later, so it sees every success that the store will ever record (R56).
func NewOnce(c OnceConfig) actor.Behavior {
	return actor.AbortOnPanic(&once{OnceConfig: c, fingerprint: fingerprintOf(c.Key), machine: actor.NewMachine(Table)})
}

type once struct {
	OnceConfig
	fingerprint fingerprint
	machine     actor.Machine[State, Event]
	lock        actor.Ref  // of the key, or nil
	term        *term.Term // of lock, once it has won
	bucket      actor.Ref  // the actor of the bucket's note during an update, or nil
	updateID    uint64
	failures    int   // of that update
	children    int   // actors that may still hold a lease
	err         error // the last failure while Recording, the result when Over
}

// Receive handles one message.
func (o *once) Receive(ctx actor.Context, msg actor.Message) {
	state := o.machine.State()
	switch m := msg.(type) {
	case actor.Started:
		o.openBucket(ctx, nil)
	case Result:
		if m.ID == o.updateID && o.bucket != nil {
			o.bucketAnswered(ctx, m)
		}
	case lock.Acquired:
		if state == Waiting && o.machine.Apply(ctx, Win) {
			o.term = m.Terms[0]
			o.openBucket(ctx, nil)
		}
	case Returned:
		o.returned(ctx, m.Err)
	case GiveUp:
		if state < Running {
			o.end(ctx, m.Err)
		}
	case recordTimeout:
		if state == Recording {
			o.end(ctx, o.notRecorded(o.err))
		}
	case actor.Exited:
		o.childExited(ctx, m)
	case releaseTimeout:
		ctx.Stop()
	case actor.Stopping:
		o.Abort(ctx)
		return
	}
	if o.machine.State() == Over && o.children == 0 {
		ctx.Stop()
	}
}

// openBucket locks the bucket for one update.
func (o *once) openBucket(ctx actor.Context, edit Edit) {
	name := BucketName(o.Name, o.Key)
	o.bucket = ctx.Spawn("note "+name, NewNote(NoteConfig{Env: o.Env, Name: name, Guard: o.term, Retry: true, ReplyTo: ctx.Self()}))
	o.children++
	o.updateID++
	o.failures = 0
	ctx.Send(o.bucket, Update{ID: o.updateID, Edit: edit})
}

func (o *once) closeBucket(ctx actor.Context) {
	if o.bucket != nil {
		ctx.Send(o.bucket, Close{})
		o.bucket = nil
	}
}

func (o *once) bucketAnswered(ctx actor.Context, m Result) {
	if m.Err != nil {
		o.bucketFailed(ctx, m.Err)
		return
	}
	o.closeBucket(ctx)
	switch complete, valid := o.fingerprint.find(m.Text); {
	case !valid:
		o.end(ctx, fmt.Errorf("simba: the note of %q is not a list of keys: %.40q", BucketName(o.Name, o.Key), m.Text))
	case complete:
		o.end(ctx, nil)
	case o.machine.State() == Checking:
		o.lockKey(ctx, Open)
	case o.term.Valid(): // otherwise the lock is about to exit
		o.machine.Apply(ctx, Open)
		ctx.Send(o.Caller, Run{o.term})
	}
}

func (o *once) bucketFailed(ctx actor.Context, err error) {
	_, lost := err.(*term.EndedError)
	switch {
	case o.machine.State() == Recording:
		if o.err = err; isFinal(err) {
			o.end(ctx, o.notRecorded(err))
		}
	case lost, errors.Is(err, errWaiting):
	default:
		if o.failures++; isFinal(err) || o.failures == maxReadFailures {
			o.end(ctx, fmt.Errorf("simba: reading the completed keys of %q: %w", o.Name, err))
		}
	}
}

func (o *once) lockKey(ctx actor.Context, event Event) {
	o.machine.Apply(ctx, event)
	o.lock = acquire(ctx, o.Session, KeyName(o.Name, o.Key), o.KeySink)
	o.children++
}

func (o *once) childExited(ctx actor.Context, m actor.Exited) {
	o.children--
	if m.Ref != o.lock {
		return
	}
	o.lock = nil
	switch o.machine.State() {
	case Waiting:
		o.end(ctx, errAborted)
	case Rechecking:
		o.closeBucket(ctx)
		o.lockKey(ctx, Lose)
	}
}

func (o *once) returned(ctx actor.Context, err error) {
	if ended := o.term.EnsureValid(0); ended != nil {
		err = errors.Join(err, ended)
	}
	if err != nil {
		o.end(ctx, err)
		return
	}
	o.machine.Apply(ctx, Succeed)
	o.err = errNoAnswer
	ctx.After(o.Patience, recordTimeout{})
	o.openBucket(ctx, o.fingerprint)
}

func (o *once) notRecorded(cause error) error {
	return fmt.Errorf("%w: the work for key %.64q of %q has succeeded, but may run again, because its record was not confirmed: %w",
		ErrUnknown, o.Key, o.Name, cause)
}

// end releases the leases. The caller gets the result after that, because it may exit immediately.
func (o *once) end(ctx actor.Context, err error) {
	o.machine.Apply(ctx, End)
	o.err = err
	o.closeBucket(ctx)
	release(ctx, o.lock)
	ctx.After(o.Timeout, releaseTimeout{})
}

// Abort answers the caller when the actor ends, for whatever reason.
func (o *once) Abort(ctx actor.Context) {
	switch o.machine.State() {
	case Over:
	case Recording:
		o.end(ctx, o.notRecorded(errAborted))
	default:
		o.end(ctx, errAborted)
	}
	ctx.Send(o.Caller, Finished{o.err})
}
