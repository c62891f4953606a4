package ratelimit

import (
	"errors"
	"fmt"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/job/notestore"
	"github.com/simba-go/simba/lock"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/session"
)

// noteMargin is how long a note outlives its debt, and so how much wall clocks may differ.
const noteMargin = time.Minute

// A round decides all calls that wait for a key, in two steps: it locks the key and reads its note,
// and then writes the new debt with the release. It is also the address for the answers of both steps.
type round struct {
	owner actor.Ref // the limiter; the only field that other actors read
	key   *keyState

	lock      actor.Ref
	token     uint64        // once the lock is won
	plan      *plan         // whose write is under way, or nil
	writtenAt actor.Instant // when that write was sent
	timer     actor.Timer   // for stepIsLate
	isLate    bool          // calls do not wait for this step any more
	obstacle  error         // what keeps this step from its end
}

type (
	// roundMessage is a message to a round.
	roundMessage struct {
		round   *round
		message actor.Message
	}
	// notWon says why an attempt for the lock has failed.
	notWon     struct{ why error }
	stepIsLate struct{}
)

var (
	errNoAnswer    = errors.New("simba: the store has not answered in time")
	errUnconfirmed = fmt.Errorf("%w: the store has not confirmed that it has counted the call", notestore.ErrUnknown)
)

// Tell implements [actor.Ref].
func (r *round) Tell(msg actor.Message) { r.owner.Tell(roundMessage{r, msg}) }

// String implements [actor.Ref].
func (r *round) String() string { return "round of a limiter" }

func (k *keyState) startRound(ctx actor.Context) {
	r := &round{owner: ctx.Self(), key: k}
	names := []string{k.Lease}
	r.lock = k.limiter.Spawn("lock", lock.New(lock.Config{
		Names: names, Notes: names, Session: k.limiter.Session, Sink: observe.Discard, Plain: true,
		Delayed: func(why error) { r.Tell(notWon{why}) },
	}))
	k.round = r
	k.beginStep(ctx, errNoAnswer)
	ctx.Send(r.lock, actor.NewRequest(lock.Acquire{}, r))
}

// beginStep starts the time for which calls wait for a step. The step itself goes on after that, so
// that later calls learn immediately that the key is blocked.
func (k *keyState) beginStep(ctx actor.Context, obstacle error) {
	r, patience := k.round, k.limiter.Params.RenewInterval
	if k.Rate.hasLocalShare() {
		patience = k.limiter.patience()
	}
	if r.timer != nil {
		r.timer.Stop()
	}
	r.isLate, r.obstacle, r.timer = false, obstacle, ctx.After(patience, roundMessage{r, stepIsLate{}})
}

func (k *keyState) continueRound(ctx actor.Context, msg actor.Message) {
	r := k.round
	switch m := msg.(type) {
	case notWon:
		switch m.why.(type) {
		case *lock.HeldError, *session.InUseError: // the round of a different process or rate
			r.obstacle = m.why
		default: // the lock would try again only after seconds, and the next call can do so sooner
			k.failRound(ctx, m.why)
		}
	case lock.Acquired:
		r.token, r.obstacle = m.Terms[0].Token(), errNoAnswer
		if m.Notes != nil {
			k.noteRead(ctx, m.Notes[0])
			return
		}
		call := backend.Call{ReplyTo: r, Timeout: k.limiter.Params.RenewInterval} // the lease is from the queue
		ctx.Send(k.limiter.Notes, &backend.ReadNotesRequest{Call: call, Names: []string{k.Lease}})
	case *backend.ReadNotesAnswer:
		if m.Err != nil {
			k.failRound(ctx, m.Err)
			return
		}
		k.noteRead(ctx, m.Entries[0])
	case lock.Noted:
		k.limiter.lastWrite = ctx.Now().Sub(r.writtenAt)
		k.endRound(ctx)
		if r.plan != nil {
			k.carryOut(ctx, r.plan)
		}
	case stepIsLate:
		r.isLate = true
		k.takeBackPlan()
		k.decideWithoutStore(ctx, r.obstacle)
	case error: // the answer to Acquire
		k.failRound(ctx, m)
	default: // the lock has ended without a confirmation
		k.failRound(ctx, r.obstacle)
	}
}

// noteRead decides the calls, and writes the note if that adds to the debt.
func (k *keyState) noteRead(ctx actor.Context, entry backend.NoteEntry) {
	l, r := k.limiter, k.round
	now, wall := ctx.Now(), l.Wall()
	debt, isReadable := debtIn(entry, wall)
	if !isReadable { // the burst may be used up, and the write repairs the note
		job.WarnUnreadable(l.Sink, k.Lease)
		debt = k.Rate.credit + k.Rate.step
	}
	k.paidAt = max(k.paidAt, now.Add(debt))
	k.passWaiters(ctx)
	p := k.makePlan(ctx, false)
	if isReadable && len(p.turns)+len(p.tries) == 0 {
		k.endRound(ctx)
		k.carryOut(ctx, p)
		return
	}
	debt = p.paidAt.Sub(now)
	write := &backend.NoteWrite{
		Lease:    backend.Lease{Name: k.Lease, Token: r.token},
		Note:     backend.Note{Version: entry.Note.Version + 1, Text: job.RateText(wall + int64(debt))},
		Lifetime: min(debt+noteMargin, backend.MaxNoteLifetime),
	}
	k.beginStep(ctx, errUnconfirmed)
	ctx.Send(l.Notes, notestore.WillExpire{Lifetime: write.Lifetime})
	ctx.Send(r.lock, actor.NewRequest(lock.Release{Note: write}, r))
	r.lock, r.plan, r.writtenAt = nil, p, now
}

// debtIn returns the debt in a note, by the wall clock. The note's Remaining cannot serve as the clock,
// because on some stores it is only an upper bound. It does limit the harm of a writer whose clock is
// far ahead.
func debtIn(entry backend.NoteEntry, wall int64) (debt time.Duration, isReadable bool) {
	if entry.Note.Text == "" {
		return 0, true
	}
	paidAt, ok := job.ParseRate(entry.Note.Text)
	return min(max(0, time.Duration(paidAt-wall)), entry.Remaining), ok
}

// takeBackPlan returns the tries of an unconfirmed plan to those that are undecided.
func (k *keyState) takeBackPlan() {
	if r := k.round; r != nil && r.plan != nil {
		k.tries, r.plan = append(r.plan.tries, k.tries...), nil
	}
}

func (k *keyState) failRound(ctx actor.Context, why error) {
	k.takeBackPlan()
	k.endRound(ctx)
	if errors.Is(why, backend.ErrNoExtendedNotes) {
		k.failAll(ctx, why)
	} else {
		k.decideWithoutStore(ctx, why)
	}
}

// endRound releases the lock, unless the write does that. The limiter ignores the round's later messages.
func (k *keyState) endRound(ctx actor.Context) {
	r := k.round
	r.timer.Stop()
	if r.lock != nil {
		ctx.Send(r.lock, actor.NewRequest(lock.Release{}, r))
	}
	k.round = nil
}
