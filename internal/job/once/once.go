package once

import (
	"errors"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/job/notestore"
	"github.com/simba-go/simba/internal/job/throttle"
	"github.com/simba-go/simba/lock"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/term"
)

// Config configures one call of Once. All fields except Keep are required.
type Config struct {
	notestore.Env
	Name, Key string // the arguments of Once
	// Keep is the lifetime of the key's own record. With zero, it is permanent and unlisted.
	Keep    time.Duration
	Caller  actor.Ref    // receives at most one [Run], and then one [Finished]
	KeySink observe.Sink // receives the events of the key's lock, and warnings
	// Patience is how long the call tries to record a success. It begins anew while the store works
	// off late records.
	Patience time.Duration
	Wall     func() int64 // reads the wall clock, in nanoseconds since 1970, for the end of a pause
}

// The messages between a call of Once and its caller.
type (
	// Run makes the caller run the function under Term, and send [Returned].
	Run struct{ Term *term.Term }
	// Returned has the result of the function, Err.
	Returned struct {
		Err          error
		Record       job.Completion // for a success
		Checkpointed bool           // the function may have saved a checkpoint
	}
	// GiveUp ends the call with Err, unless [Run] was sent.
	GiveUp struct{ Err error }
	// Finished is the last message to the caller. Err is nil if the store lists the key as complete.
	Finished struct {
		Err    error
		Record job.Completion // zero if only a bucket lists the key
		Last   error          // after a GiveUp, why the last attempt for the key has not won; may be nil
	}

	retryRead      struct{ id uint64 }
	recordTimeout  struct{}
	releaseTimeout struct{}
)

var errAborted = errors.New("simba: the client has stopped")

// New returns the actor of one call of Once. Env.Store must be a batcher.
//
// The function starts only after a read of the key's note and its bucket under the key's lease. A
// success is written before that lease is released, or not at all. So the next holder of the key
// sees every success that the store will ever record (R56).
//
// A key takes three steps, unless the store has only basic notes (see basicAccess):
//
//  1. The call reads the key's note without a lock. If the key is complete, it returns.
//  2. It locks the key's lease, and reads the note again with that acquisition.
//  3. The function runs. Its record is written together with the release.
func New(c Config) actor.Behavior {
	return actor.AbortOnPanic(&once{Config: c, notes: newKeyNotes(c.Name, c.Key), machine: actor.NewMachine(Table)})
}

// once is the actor from [New].
//
// Invariant: it sends [Finished] exactly once, when it stops. It stops when it is Over and its
// children have released their leases, or have had a Timeout for that.
type once struct {
	Config
	machine  actor.Machine[State, Event]
	notes    keyNotes
	basic    bool // the store has no extended notes, so the call uses access
	access   basicAccess
	lock     actor.Ref   // of the key, or nil
	term     *term.Term  // of lock, once it has won
	callID   uint64      // of the last read or update
	failures int         // of that call
	children int         // actors that may still hold a lease
	counted  bool        // the throttle waits for stepEnded
	patience actor.Timer // for recordTimeout
	result   Finished    // Err is the last failure while Recording
}

// Receive handles one message.
func (o *once) Receive(ctx actor.Context, msg actor.Message) {
	state := o.machine.State()
	switch m := msg.(type) {
	case actor.Started:
		ctx.Send(o.Store, throttle.FirstRead{Request: o.newRead(ctx)})
	case throttle.Counted:
		o.counted = true
		if m.WaitsFor != nil {
			o.result.Last = m.WaitsFor
		}
	case keyIsTaken:
		if state == Waiting {
			o.endStep(ctx, true)
		}
	case throttle.KeepTrying:
		if state == Recording {
			o.patience.Stop()
			o.patience = ctx.After(o.Patience, recordTimeout{})
		}
	case retryRead:
		if m.id == o.callID && state != Over {
			o.sendRead(ctx)
		}
	case *backend.ReadNotesAnswer:
		if m.ID == o.callID && state != Over {
			o.readAnswered(ctx, m)
		}
	case notestore.Result:
		if m.ID == o.callID && o.access.note != nil {
			o.updated(ctx, m)
		}
	case lock.Acquired:
		if state == Waiting && o.machine.Apply(ctx, Win) {
			o.won(ctx, m)
		}
	case Returned:
		o.returned(ctx, m)
	case lock.Noted:
		if state == Recording {
			o.end(ctx, nil)
		}
	case GiveUp:
		if state == Waiting {
			ctx.Send(o.lock, actor.NewRequest(lock.Abandon{}, ctx.Self()))
		}
		if state < Running {
			o.end(ctx, m.Err)
		}
	case *lock.HeldError, *backend.WithheldError: // the answer to Abandon
		o.result.Last = m.(error)
	case recordTimeout:
		if state == Recording {
			o.end(ctx, o.notRecorded(o.result.Err))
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

func (o *once) lockKey(ctx actor.Context, event Event) {
	o.machine.Apply(ctx, event)
	c := lock.Config{Names: o.notes.names[:1], Session: o.Session, Sink: o.KeySink}
	if !o.basic {
		c.Notes = o.notes.names
	}
	o.beginAttempt(ctx)
	o.lock = notestore.StartLock(ctx, c.Names[0], notestore.ReportTaken(lock.New(c), ctx.Self(), keyIsTaken{}))
	o.children++
}

func (o *once) won(ctx actor.Context, m lock.Acquired) {
	o.term = m.Terms[0]
	if m.Notes == nil {
		o.read(ctx)
		return
	}
	o.notesRead(ctx, m.Notes)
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
		o.access.close(ctx)
		o.callID++ // the read under way is outdated
		o.lockKey(ctx, Lose)
	case Recording:
		if !o.basic {
			o.read(ctx) // the release is over without a confirmation, but the write may have happened
		}
	}
}

// end releases the leases. The caller gets the result after that, because it may exit immediately.
func (o *once) end(ctx actor.Context, err error) {
	released := !o.basic && o.machine.State() == Recording
	if o.machine.State() == Checking && err != nil {
		o.counted = true // Counted may be on its way
	}
	o.machine.Apply(ctx, End)
	o.endStep(ctx, err == nil)
	if o.notes.hasRecord() { // the key is complete even without its bucket
		err = nil
	}
	o.result.Err = err
	if err != nil {
		o.result.Record = job.Completion{}
	}
	o.access.close(ctx)
	if !released {
		notestore.Release(ctx, o.lock)
	}
	if o.children > 0 && !(released && err == nil) {
		ctx.After(o.Timeout, releaseTimeout{})
	}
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
	ctx.Send(o.Caller, o.result)
}
