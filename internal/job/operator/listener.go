package operator

import (
	"errors"
	"slices"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/batchsize"
	"github.com/simba-go/simba/internal/job/notestore"
	"github.com/simba-go/simba/internal/wait/backoff"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/term"
)

// The messages of a listener.
type (
	// listen makes the listener send the note of a control: after a read that begins now, and
	// whenever an operator has changed it.
	listen struct {
		control string
		term    *term.Term
		gate    actor.Ref
	}
	// unlisten undoes an equal listen.
	unlisten listen
	// controlRead has the text of a control, for the gate of a term.
	controlRead struct {
		control string
		term    *term.Term
		text    string
	}

	pollRequests struct{}
	readControls struct{}
)

// NewListener returns the actor that reads requests for all gates of a client. While the client
// leads something, it makes one call per Timeout, and further ones only after a request or a new term.
// Env.Store must be a batcher.
func NewListener(env notestore.Env) actor.Behavior {
	return &listener{Env: env, subscribers: newSubscribers(), pauses: keptPauses{env, map[string]*keptPause{}}}
}

// listener is the actor from [NewListener].
//
// Invariant: at most one call is under way. Each call also reads [job.RequestsName], as its last name.
// A gate learns that its job has no pause only from the store, never from an error.
type listener struct {
	notestore.Env
	subscribers   subscribers
	announcements announcements
	pauses        keptPauses
	poll          actor.Timer // nil while nothing is listened to, and no pause is kept
	pollDue       bool

	call     *backend.ReadNotesRequest // under way, or nil
	asked    [][]*subscription         // for each control of call, when it was sent
	sentAt   actor.Instant
	limit    batchsize.Limit // the batcher does not split a request
	lastID   uint64
	timer    actor.Timer // the delay of the next call, or nil
	failures int         // of calls, in a row
}

// Receive handles one message.
func (l *listener) Receive(ctx actor.Context, msg actor.Message) {
	switch m := msg.(type) {
	case listen:
		l.subscribers.add(m)
		if l.poll == nil {
			l.poll = ctx.After(l.Timeout, pollRequests{})
		}
	case unlisten:
		l.subscribers.remove(listen(m))
		l.stopPollsIfIdle()
	case pollRequests:
		l.pollDue, l.poll = true, ctx.After(l.Timeout, pollRequests{})
		l.pauses.poll(ctx, &l.subscribers)
		l.stopPollsIfIdle()
	case notestore.Amended:
		l.pauses.written(ctx, m, &l.subscribers)
	case readControls:
		l.timer = nil
		l.read(ctx)
	case *backend.ReadNotesAnswer:
		if l.call != nil && m.ID == l.call.ID {
			l.answered(ctx, m.Entries, m.Err)
		}
	}
	if l.timer == nil && l.call == nil && l.mustRead() {
		l.timer = ctx.After(0, readControls{}) // after the messages of terms that began at the same time
	}
}

func (l *listener) stopPollsIfIdle() {
	if !l.subscribers.isEmpty() {
		return
	}
	l.pollDue = false
	if l.poll != nil && len(l.pauses.byControl) == 0 {
		l.poll.Stop()
		l.poll = nil
	}
}

func (l *listener) mustRead() bool {
	return l.pollDue || l.subscribers.hasStale() || l.announcements.haveGap()
}

func (l *listener) read(ctx actor.Context) {
	if !l.mustRead() {
		return
	}
	if wait := l.pauses.writeBackTime(ctx); wait > 0 {
		l.timer = ctx.After(wait, readControls{})
		return
	}
	if l.pollDue {
		l.subscribers.markStale(l.announcements.last.Text) // its operator may have written it since the last poll
	}
	own := l.announcements.names()
	names, asked := l.subscribers.takeStale(l.readSize() - len(own))
	l.asked, l.sentAt, l.pollDue = asked, ctx.Now(), false
	l.lastID++
	l.call = &backend.ReadNotesRequest{
		Call:  backend.Call{ID: l.lastID, ReplyTo: ctx.Self(), Timeout: l.Timeout},
		Names: append(names, own...),
	}
	ctx.Send(l.Store, l.call)
}

// readSize returns how many notes the next call may read.
func (l *listener) readSize() int {
	if l.View != nil {
		if s := l.View(); s != nil {
			return max(l.limit.Within(s.BatchLimits.Notes), batchsize.Min)
		}
	}
	return l.limit.Size()
}

func (l *listener) answered(ctx actor.Context, entries []backend.NoteEntry, err error) {
	names, asked := l.call.Names, l.asked
	l.call, l.asked = nil, nil
	l.limit.Observe(batchsize.Call{
		Size: len(names), Took: ctx.Now().Sub(l.sentAt), Timeout: l.Timeout, Failed: err != nil,
	})
	if err != nil {
		l.failed(ctx, names[:len(asked)], asked, err)
		return
	}
	if l.failures >= failuresToReport {
		l.Sink(observe.CallsResumed{Operation: observe.ReadRequests})
	}
	l.failures = 0
	for i, subscriptions := range asked {
		isListenedTo := l.subscribers.byControl[names[i]] != nil
		if isListenedTo && !l.pauses.accept(ctx, names[i], entries[i].Note, l.sentAt) {
			continue
		}
		for _, s := range subscriptions {
			s.serve(ctx, entries[i].Note)
		}
	}
	l.announcements.follow(entries[len(asked):], &l.subscribers)
}

// failed plans the next call after a failed read of controls.
func (l *listener) failed(ctx actor.Context, controls []string, asked [][]*subscription, err error) {
	l.failures++
	if errors.Is(err, backend.ErrNoExtendedNotes) {
		// Operators need extended notes to pause a job, so this store has no pause.
		l.announcements.skip()
		for _, s := range slices.Concat(asked...) {
			s.serve(ctx, s.note)
		}
		return
	}
	if l.failures >= failuresToReport {
		l.Sink(observe.RequestsFailed{Err: err})
	}
	refused := errors.Is(err, backend.ErrPermission)
	if refused {
		l.announcements.skip()
	}
	for i, control := range controls {
		if !refused || slices.ContainsFunc(asked[i], (*subscription).mayBeWaiting) {
			l.subscribers.markStale(control)
		}
	}
	if l.subscribers.hasStale() || l.announcements.haveGap() {
		l.timer = ctx.After(backoff.Pause(l.MinBackoff, l.Timeout, l.failures-1), readControls{})
	}
}

// failuresToReport is the number of failed calls in a row that are more than a short outage.
const failuresToReport = 3
