// Package counter carries out the counts of rate limits, on any store.
//
//	counter.go  the actor and its messages
//	batch.go    for a store that counts: one request for many keys
//	inherit.go  moves the calls in a key's note to such a store
//	round.go    for the other stores: locks a key, reads its note, and writes it with the release
//	note.go     converts between a note and a tally, by the wall clock
package counter

import (
	"errors"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/session"
)

// Config has the parts of a client that its counter uses. All fields are required.
type Config struct {
	Session actor.Ref                                     // of the client
	Store   actor.Ref                                     // the store's own actor
	Notes   actor.Ref                                     // the client's batcher of notes
	Params  session.Params                                // of the session
	View    func() *session.Snapshot                      // returns its state
	Wall    func() int64                                  // reads the wall clock, in nanoseconds since 1970
	Spawn   func(name string, b actor.Behavior) actor.Ref // starts the lock of a round
	Sink    observe.Sink                                  // receives the warnings about notes and clocks
}

// Query asks for one count. A pointer to it is the message, and ReplyTo gets exactly one [*Answer].
type Query struct {
	Name   string        // from job.RateName
	Period time.Duration // of the limit
	Burst  int64         // of the limit, which may differ from that of Count; 0 ignores what v0.18 has stored
	Count  backend.Count // without its Key
	// Patience is how long the sender waits for each step. With zero, it waits for a key that a
	// different process has locked, however long that takes.
	Patience time.Duration
	ReplyTo  actor.Ref
	Tag      any // for the sender

	// Only the actor uses the remaining fields.
	askedAt    actor.Instant
	patience   time.Duration // at most Patience
	timer      actor.Timer   // for isLate, or nil
	obstacle   error         // what keeps the query from its answer
	isSent     bool          // the store may have counted it
	isAnswered bool
}

// Withdraw ends Query with [ErrWithdrawn], unless the store may have counted it already.
type Withdraw struct{ Query *Query }

// Answer answers Query. If Err is not nil, the calls may have been counted.
type Answer struct {
	Query *Query
	Err   error
	backend.CountResult
	// The result describes a moment from Earliest to Latest.
	Earliest, Latest actor.Instant
}

var (
	// ErrWithdrawn is the answer after [Withdraw].
	ErrWithdrawn = errors.New("simba: the call was withdrawn")
	// ErrNoAnswer matches the error of a query for which the store has been silent.
	ErrNoAnswer = errors.New("simba: the store has not answered in time")
)

// New returns the actor that answers the queries of a client.
func New(c Config) actor.Behavior {
	return &counter{
		Config: c, batches: make(map[uint64]*batch), rounds: make(map[string]*round),
		roundsUntil: actor.MinInstant, sweepsUntil: actor.MinInstant, warnsAfter: actor.MinInstant,
	}
}

// counter is the actor from [New].
type counter struct {
	Config

	queue       []entry           // for the next batches
	batches     map[uint64]*batch // under way, by ID
	prompt      int               // the number of those that are not late
	lastID      uint64
	willFlush   bool
	sweepsUntil actor.Instant // the batcher of notes knows of keys that expire until then

	// Until gathersUntil, the next batch waits for so many entries.
	gathers      int
	gathersUntil actor.Instant
	gathering    actor.Timer // or nil

	rounds      map[string]*round // under way, by name
	roundsUntil actor.Instant     // the store is not asked to count until then
	warnsAfter  actor.Instant     // of clocks that differ
}

// isLate ends the patience of a query.
type isLate struct{ query *Query }

// Receive handles one message.
func (c *counter) Receive(ctx actor.Context, msg actor.Message) {
	switch m := msg.(type) {
	case *Query:
		view := c.View()
		m.askedAt, m.patience = ctx.Now(), m.Patience
		if view.IsCutOff() { // or each request of a service would hang during a long outage
			m.patience = min(m.patience, c.Params.RenewInterval/50)
		}
		m.beginStep(ctx, ErrNoAnswer)
		if view.Counts && m.askedAt >= c.roundsUntil {
			c.countAtStore(ctx, m)
		} else {
			c.countInNote(ctx, m)
		}
	case Withdraw:
		if !m.Query.isSent {
			m.Query.fail(ctx, ErrWithdrawn)
		}
	case isLate:
		m.query.fail(ctx, m.query.obstacle)
	case roundMessage:
		if c.rounds[m.round.name] == m.round {
			c.continueRound(ctx, m.round, m.message)
		}
	case lookMessage:
		c.looked(ctx, m.query, m.answer)
	default:
		c.continueBatches(ctx, msg)
	}
}

// beginStep restarts the patience of a query.
func (q *Query) beginStep(ctx actor.Context, obstacle error) {
	if q.timer != nil {
		q.timer.Stop()
	}
	if q.obstacle = obstacle; q.patience > 0 {
		q.timer = ctx.After(q.patience, isLate{q})
	}
}

// answer answers the query, unless that has happened.
func (q *Query) answer(ctx actor.Context, a Answer) {
	if q.isAnswered {
		return
	}
	if q.timer != nil {
		q.timer.Stop()
	}
	q.isAnswered, a.Query = true, q
	ctx.Send(q.ReplyTo, &a)
}

func (q *Query) fail(ctx actor.Context, err error) { q.answer(ctx, Answer{Err: err}) }

// count returns the count to carry out now. Calls are taken back only within a time that began with
// the query.
func (q *Query) count(now actor.Instant) backend.Count {
	count := q.Count
	if count.Calls < 0 {
		count.Within = max(0, count.Within-now.Sub(q.askedAt))
	}
	return count
}
