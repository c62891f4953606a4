// Package jobs lets an operator see and control the jobs of all processes that share a store: list
// them, run one now, cancel such a run, pause, resume or forget a job, rewind its checkpoint, or make
// its leader step down. The commands simba jobs, simba checkpoint and simba stepdown use it.
//
// All calls work through the store, which must have [backend.ExtendedNoteStore]. A leader notices a
// request within its renew interval, and confirms it. A leader that does not, such as a frozen
// one, causes a [*NotConfirmedError].
package jobs

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/client/access"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/job/notestore"
	"github.com/simba-go/simba/internal/job/operator"
	"github.com/simba-go/simba/internal/startup/setting"
	"github.com/simba-go/simba/internal/storecall"
)

var (
	// ErrNotFound means that the store has no record of a job or key.
	ErrNotFound = errors.New("simba: not found")
	// ErrNoLeader means that no process leads the name. Nothing was changed.
	ErrNoLeader = errors.New("simba: no process leads")
	// ErrBusy means that the job or key is in use, or has too many requests. Nothing was changed.
	ErrBusy = errors.New("simba: the job is busy")
	// ErrInvalid means that an argument is wrong, or that the request does not fit the kind of job.
	ErrInvalid = errors.New("simba: invalid request")
)

// NotConfirmedError says that the leader of a name has not confirmed a request for as long as its
// lease lasts. The call that returns it says what remains of the request.
type NotConfirmedError struct {
	Name   string // of the lease
	Leader string // the label of its holder; empty for the callers of Once
}

// Error names the leader and the possible causes.
func (e *NotConfirmedError) Error() string {
	if e.Leader == "" {
		return fmt.Sprintf("simba: the store shows no caller of %q that would obey", e.Name)
	}
	return fmt.Sprintf("simba: %q is held by %q, which has not confirmed the request: "+
		"it is frozen, or it holds the name as a lock or without a task", e.Name, e.Leader)
}

// Operator makes requests to the jobs of one store. It needs no Close, because each call opens and
// closes what it uses. All methods are safe for concurrent use.
type Operator struct {
	store   simba.Store
	options []simba.Option
}

// New returns an operator for a store. Calls that change something open a client with opts, whose
// label ([simba.WithLabel]) says who has made the request. Other calls need only read permission.
func New(store simba.Store, opts ...simba.Option) *Operator { return &Operator{store, opts} }

// read calls f with a reader that has no session.
func (o *Operator) read(ctx context.Context, names []string, f func(reader) error) error {
	if err := o.check(names...); err != nil {
		return err
	}
	system := actor.NewSystem()
	defer system.Shutdown(context.WithoutCancel(ctx))
	return f(reader{store: system.Spawn("store", o.store.Behavior())})
}

func (o *Operator) check(names ...string) error {
	if o.store == nil {
		return errorf(ErrInvalid, "the store is nil")
	}
	for _, name := range names {
		if err := backend.CheckName(name); err != nil {
			return err
		}
	}
	return nil
}

// session is an open client of an operator.
type session struct {
	reader
	client *simba.Client
	parts  access.Parts
}

// write calls f with a session, for a request about name.
func (o *Operator) write(ctx context.Context, name string, f func(*session) error) error {
	if err := o.check(name); err != nil {
		return err
	}
	s, err := o.openSession(ctx)
	if err != nil {
		return err
	}
	defer closeClient(ctx, s.client)
	return f(s)
}

// openSession opens a session, whose client the caller must close.
func (o *Operator) openSession(ctx context.Context) (*session, error) {
	client, err := openClient(ctx, o.store, o.options)
	if err != nil {
		return nil, err
	}
	r := readerOf(client)
	r.lineLeaders = make(map[string]string)
	return &session{r, client, access.Of(client)}, nil
}

// openClient opens a client, and gives up after the time of one call.
func openClient(ctx context.Context, store simba.Store, options []simba.Option) (*simba.Client, error) {
	opening, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	client, err := simba.Open(setting.AllowUnfinishedCopy(opening), store, options...)
	if e, ok := errors.AsType[*simba.OpenError](err); ok && e.Last != nil && ctx.Err() == nil { // the user has set no deadline
		return nil, errorf(err, "cannot open a session, which this request needs: %s (tried for %v)", strings.TrimPrefix(e.Last.Error(), "simba: "), callTimeout)
	}
	if err == nil {
		access.Of(client).MarkAsTool()
	}
	return client, err
}

// closeClient waits for a renew interval at most. The leases expire if it fails.
func closeClient(ctx context.Context, client *simba.Client) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	cancel()
	client.Close(ctx)
}

// by returns the name of the operator, short enough for a note.
func (s *session) by() string {
	const most = 48
	return strings.ToValidUTF8(s.parts.Label[:min(len(s.parts.Label), most)], "")
}

// change changes the control of name, tells its leader, and returns the new control.
func (s *session) change(ctx context.Context, name string, change job.Change) (job.Control, error) {
	done := make(storecall.Replies, 1)
	ref := s.parts.System.Spawn("request "+name, operator.NewRequest(s.parts.Env, name, func(c *job.Control) {
		change(c)
		c.MakeRoom()
	}, done))
	var err error
	select {
	case answer := <-done:
		result := answer.(notestore.Amended)
		if err = result.Err; err == nil {
			return job.ParseControl(result.Text), nil
		}
	case <-ctx.Done():
		err = context.Cause(ctx)
	case <-time.After(lockTimeout):
		err = fmt.Errorf("no answer for %v; simba status shows whether %q or %q has a holder", lockTimeout, job.RequestsName, job.ControlName(name))
	}
	ref.Tell(notestore.Close{})
	return job.Control{}, fmt.Errorf("%w: writing the request for %q: %w", simba.ErrUnknownOutcome, name, err)
}

// undo is like change, but also works after the end of ctx.
func (s *session) undo(ctx context.Context, name string, change job.Change) (job.Control, error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), callTimeout)
	defer cancel()
	return s.change(ctx, name, change)
}

const (
	callTimeout = 10 * time.Second
	// lockTimeout outlasts the lease of a process that has died during a request.
	lockTimeout = 2 * time.Minute
)

// newID returns the id of a request, which is exact as a number of JSON.
func newID() uint64 { return 1 + rand.Uint64N(job.MaxID) }

// errorf returns an error that matches kind, without its text.
func errorf(kind error, format string, args ...any) error {
	return backend.NewError(kind, "simba: "+fmt.Sprintf(format, args...))
}
