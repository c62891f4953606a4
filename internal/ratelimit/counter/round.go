package counter

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/job/notestore"
	"github.com/simba-go/simba/lock"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/session"
)

// A round carries out all queries that wait for a key, in two steps: it locks the key and reads its
// note, and then writes the note with the release. It is also the address for the answers of both steps.
//
// Only the holder of the lease can write the note, and the lease's queue makes the processes take turns.
// With compare-and-swap, a distant one would lose each race.
type round struct {
	owner actor.Ref // the counter; the only field that other actors read
	name  string

	lock    actor.Ref // nil once the write is under way
	token   uint64    // once the lock is won
	waiting []*Query  // for the note; during the write, for the next round
	answers []Answer  // that count only when the store has confirmed the write

	stepBegan actor.Instant
	obstacle  error // what keeps this step from its end
}

type (
	// roundMessage is a message to a round.
	roundMessage struct {
		round   *round
		message actor.Message
	}
	// notWon says why an attempt for the lock has failed.
	notWon struct{ why error }
	// look is the address for the note of a query that only reads, and so needs no lock.
	look struct {
		owner actor.Ref
		query *Query
	}
	lookMessage struct {
		query  *Query
		answer *backend.ReadNotesAnswer
	}
)

var errNoSession = errors.New("simba: the client has no session")

// Tell implements [actor.Ref].
func (r *round) Tell(msg actor.Message) { r.owner.Tell(roundMessage{r, msg}) }

// String implements [actor.Ref].
func (r *round) String() string { return "round of a limiter" }

// Tell implements [actor.Ref].
func (l look) Tell(msg actor.Message) {
	l.owner.Tell(lookMessage{l.query, msg.(*backend.ReadNotesAnswer)})
}

// String implements [actor.Ref].
func (l look) String() string { return "look of a limiter" }

func (c *counter) countInNote(ctx actor.Context, q *Query) {
	if q.Count.Calls == 0 {
		c.readNote(ctx, q.Name, look{ctx.Self(), q})
	} else {
		c.joinRound(ctx, q)
	}
}

func (c *counter) readNote(ctx actor.Context, name string, to actor.Ref) {
	call := backend.Call{ReplyTo: to, Timeout: c.Params.RenewInterval}
	ctx.Send(c.Notes, &backend.ReadNotesRequest{Call: call, Names: []string{name}})
}

func (c *counter) looked(ctx actor.Context, q *Query, m *backend.ReadNotesAnswer) {
	if m.Err != nil {
		q.fail(ctx, m.Err)
		return
	}
	if n, now := c.read(m.Entries[0]), ctx.Now(); n.isReadable {
		q.answer(ctx, Answer{Tally: n.tally(q), Earliest: now, Latest: now})
	} else {
		c.joinRound(ctx, q) // which repairs it
	}
}

// joinRound adds a query to the round of its key. A round goes on after its queries have given up, so
// that later ones learn immediately that the key is blocked.
func (c *counter) joinRound(ctx actor.Context, q *Query) {
	r := c.rounds[q.Name]
	switch view := c.View(); {
	case q.isAnswered:
	case !view.ExtendedNotes && view.Session != "":
		q.fail(ctx, backend.ErrNoExtendedNotes)
	case r == nil && view.Session == "":
		q.fail(ctx, cmp.Or(view.LastErr, errNoSession))
	case r == nil:
		c.startRound(ctx, q)
	case q.patience > 0 && ctx.Now().Sub(r.stepBegan) >= q.patience:
		q.fail(ctx, r.obstacle)
	default:
		q.obstacle = r.obstacle
		r.waiting = append(unanswered(r.waiting), q)
	}
}

func unanswered(queries []*Query) []*Query {
	return slices.DeleteFunc(queries, func(q *Query) bool { return q.isAnswered })
}

func (c *counter) startRound(ctx actor.Context, q *Query) {
	r := &round{owner: ctx.Self(), name: q.Name, waiting: []*Query{q}, stepBegan: ctx.Now()}
	r.setObstacle(ErrNoAnswer)
	names := []string{r.name}
	r.lock = c.Spawn("lock", lock.New(lock.Config{
		Names: names, Notes: names, Session: c.Session, Sink: observe.Discard, Plain: true,
		Delayed: func(why error) { r.Tell(notWon{why}) },
	}))
	c.rounds[r.name] = r
	ctx.Send(r.lock, actor.NewRequest(lock.Acquire{}, r))
}

func (r *round) setObstacle(obstacle error) {
	r.obstacle = obstacle
	for _, q := range r.waiting {
		q.obstacle = obstacle
	}
}

func (c *counter) continueRound(ctx actor.Context, r *round, msg actor.Message) {
	switch m := msg.(type) {
	case notWon:
		switch m.why.(type) {
		case *lock.HeldError, *session.InUseError: // the round of a different process, or the release of our last one
			r.setObstacle(m.why)
		default: // the lock would try again only after seconds, and the next call can do so sooner
			c.failRound(ctx, r, m.why)
		}
	case lock.Acquired:
		r.token = m.Terms[0].Token()
		r.setObstacle(ErrNoAnswer)
		if m.Notes == nil { // the lease is from the queue
			c.readNote(ctx, r.name, r)
		} else {
			c.noteRead(ctx, r, m.Notes[0])
		}
	case *backend.ReadNotesAnswer:
		if m.Err != nil {
			c.failRound(ctx, r, m.Err)
		} else {
			c.noteRead(ctx, r, m.Entries[0])
		}
	case lock.Noted:
		c.completeRound(ctx, r)
	case error: // the answer to Acquire
		c.failRound(ctx, r, m)
	default: // the lock has ended without a confirmation
		c.failRound(ctx, r, r.obstacle)
	}
}

// noteRead carries out the queries, and writes the note if that changes it.
func (c *counter) noteRead(ctx actor.Context, r *round, entry backend.NoteEntry) {
	n, now := c.read(entry), ctx.Now()
	c.checkClock(ctx, n)
	isChanged := false
	for _, q := range unanswered(r.waiting) {
		if !n.isReadable { // the burst may be used up
			job.WarnUnreadable(c.Sink, r.name)
			n.set(q, backend.Tally{Used: q.Burst, Left: time.Duration(q.Burst) * q.Count.Step})
			n.isReadable, isChanged = true, true
		}
		result := q.count(now).Apply(n.tally(q))
		if result.Counted != 0 && !n.set(q, result.Tally) {
			q.fail(ctx, errPeriods)
			continue
		}
		isChanged = isChanged || result.Counted != 0
		r.answers = append(r.answers, Answer{Query: q, CountResult: result, Earliest: now, Latest: now})
	}
	if r.waiting = nil; !isChanged {
		c.completeRound(ctx, r)
		return
	}
	for _, a := range r.answers {
		a.Query.isSent = true
		a.Query.beginStep(ctx, errUnconfirmed)
	}
	write := &backend.NoteWrite{
		Lease:    backend.Lease{Name: r.name, Token: r.token},
		Note:     backend.Note{Version: entry.Note.Version + 1, Text: n.Text()},
		Lifetime: n.remaining,
	}
	ctx.Send(c.Notes, notestore.WillExpire{Lifetime: write.Lifetime})
	ctx.Send(r.lock, actor.NewRequest(lock.Release{Note: write}, r))
	r.lock, r.stepBegan, r.obstacle = nil, now, errUnconfirmed
}

func (c *counter) completeRound(ctx actor.Context, r *round) {
	c.endRound(ctx, r)
	for _, a := range r.answers {
		a.Query.answer(ctx, a)
	}
	for _, q := range unanswered(r.waiting) {
		q.beginStep(ctx, ErrNoAnswer)
		c.joinRound(ctx, q)
	}
}

func (c *counter) failRound(ctx actor.Context, r *round, why error) {
	c.endRound(ctx, r)
	for _, a := range r.answers {
		a.Query.fail(ctx, why)
	}
	for _, q := range r.waiting {
		q.fail(ctx, why)
	}
}

// endRound releases the lock, unless the write does that. The counter ignores the round's later messages.
func (c *counter) endRound(ctx actor.Context, r *round) {
	if r.lock != nil {
		ctx.Send(r.lock, actor.NewRequest(lock.Release{}, r))
	}
	delete(c.rounds, r.name)
}
