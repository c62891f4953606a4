package group

import (
	"errors"
	"fmt"
	"slices"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/job/notecall"
	"github.com/simba-go/simba/lock"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/term"
)

// joining is the state of a member that takes its seats. Only one process of the group does that at a time: it holds
// the lease of the group's join name. The note of that lease has the number of partitions.
type joining struct {
	gate      actor.Ref  // the lock of the join name; nil if the member is not joining
	term      *term.Term // of that lock
	calls     notecall.Client
	note      backend.Note
	written   bool // the last call has written the note
	failures  int
	warned    bool   // the member has reported that it cannot join
	blocker   uint64 // the token of the join name at the last check
	sizeWaits int    // counts the waits for members with a different size
}

// maxSeats is the largest number of seats of a group.
const maxSeats = 1000

var errGateLost = errors.New("simba: the session ended while the process joined the group")

// join starts to take seats.
func (g *group) join(ctx actor.Context) {
	if g.Waits {
		g.snapshot.LastErr = fmt.Errorf("simba: this client already shares the group %q; it joins again when that member has left", g.Name)
		return
	}
	if g.machine.State() == Joining && g.joining.gate == nil {
		g.joining.gate = g.lock(ctx, lock.Acquire{}, observe.Discard, joinName(g.Name))
		ctx.After(g.Params.Lease, checkJoinName{g.joining.gate})
	}
}

// stopJoining lets the next process join. Its release also notifies the other members that this one has joined.
func (g *group) stopJoining(ctx actor.Context) {
	g.release(ctx, &g.joining.gate)
	g.joining.term = nil
	g.joining.calls.Cancel()
	g.abandonLook()
}

// acquired handles the success of a lock.
func (g *group) acquired(ctx actor.Context, terms []*term.Term) {
	switch {
	case g.machine.State() != Joining: // the lock is that of a flag, or its release is on its way
	case terms[0].Name() == joinName(g.Name):
		g.joining.term = terms[0]
		g.callNote(ctx, backend.Note{})
	case g.seat != nil:
		g.seats = terms
		g.beginComeback(ctx)
		if g.snapshot.Blocked != nil || g.joining.warned {
			g.Sink(observe.GroupUnblocked{})
		}
		g.joining.failures, g.joining.warned, g.snapshot.LastErr, g.snapshot.Blocked = 0, false, nil, nil
		g.machine.Apply(ctx, SeatWon)
		ctx.Send(g.Host, Seated{Session: terms[0].Session()})
		g.stopJoining(ctx)
		g.scheduleLook(ctx, true)
	}
}

// callNote writes the note of the join name, or reads it if note has no version.
func (g *group) callNote(ctx actor.Context, note backend.Note) {
	g.joining.written = note.Version > 0
	g.joining.calls.Send(ctx, g.joining.term, note)
}

// noteAnswered continues with the seats, which show whether the group has members.
func (g *group) noteAnswered(ctx actor.Context, msg actor.Message) {
	m := g.joining.calls.Take(msg)
	switch {
	case m == nil: // a late answer
	case errors.Is(m.Err, backend.ErrNoNotes):
		g.refuse(ctx, m.Err)
	case m.Err != nil:
		g.joinFailed(ctx, m.Err)
	case !m.Held:
		g.joinFailed(ctx, errGateLost)
	default:
		g.joining.note = m.Note
		if m.Note.Text != "" && g.joining.size() == 0 {
			job.WarnUnreadable(g.Sink, joinName(g.Name))
		}
		if g.joining.size() == g.Partitions && !g.joining.written {
			g.writeSize(ctx) // again, because a store may delete a note that was not written for a long time
			return
		}
		g.startLook(ctx)
	}
}

func (g *group) writeSize(ctx actor.Context) {
	g.callNote(ctx, backend.Note{Version: g.joining.note.Version + 1, Text: job.SizeText(g.Partitions)})
}

// size returns the number of partitions that the note has, 0 if it has no valid one.
func (j *joining) size() int { return job.ParseSize(j.note.Text, MaxPartitions) }

// seatsRead chooses free seats, after it has checked the number of partitions. If the note has another number, that
// changes when all seats are free, and also the old partitions: members that leave may still finish their tasks.
func (g *group) seatsRead(ctx actor.Context, seats, oldPartitions []backend.Holder) {
	if g.joining.term == nil {
		return
	}
	var free []string
	for _, h := range seats {
		if !h.Held && len(free) < g.Weight {
			free = append(free, h.Name)
		}
	}
	taken := slices.DeleteFunc(slices.Concat(seats, oldPartitions), func(h backend.Holder) bool { return !h.Held })
	size := g.joining.size()
	if size == g.Partitions {
		g.endSizeWait()
	}
	switch {
	case size == g.Partitions && len(free) < g.Weight:
		g.joinFailed(ctx, fmt.Errorf("simba: group %q has no free seat: it can have %d members", g.Name, maxSeats))
	case size == g.Partitions:
		first, _ := ParseName(free[0])
		g.firstSeat = first.Number
		g.look.members = max(g.look.members, g.firstSeat+g.Weight)
		g.seat = g.lock(ctx, lock.Acquire{Once: true}, seatSink(g.Sink, ctx.Self()), append(free, g.ownFlags(g.firstSeat)...)...)
	case len(taken) == 0:
		g.writeSize(ctx)
	case size == 0:
		g.blockedBy(taken[0])
		g.joinFailed(ctx, fmt.Errorf("simba: the store has lost the number of partitions of group %q; this process joins when the other members have left", g.Name))
	default:
		g.awaitSize(ctx, &SizeError{Name: g.Name, Mine: g.Partitions, Size: size})
	}
}

// seatEnded tells a member that the term of a seat has ended, or of a flag that it won with the seats.
type seatEnded struct{}

// seatSink returns the sink for the lock of a member's seats. It passes on no events about flags.
func seatSink(sink observe.Sink, member actor.Ref) observe.Sink {
	return func(e observe.Event) {
		name, _ := observe.About(e) //deterministic:ignore it only reads fields of the event
		if l, _ := ParseName(name); l.Role == RoleSeat {
			sink(e)
		}
		if r, ok := e.(observe.Revoked); ok && !r.Reason.Voluntary() {
			member.Tell(seatEnded{})
		}
	}
}

// refuse ends the membership because of an error that does not pass.
func (g *group) refuse(ctx actor.Context, err error) {
	g.snapshot.LastErr, g.snapshot.Refusal = err, err
	g.publish()
	ctx.Send(g.Host, Refused{Err: err})
	g.leave(ctx)
}

// failuresToWarn is the number of retries after which a member reports that it cannot join.
const failuresToWarn = 5

// joinFailed tries again after a back-off.
func (g *group) joinFailed(ctx actor.Context, err error) {
	if g.machine.State() != Joining {
		return
	}
	g.snapshot.LastErr = err
	_, resizing := errors.AsType[*SizeError](err)
	if g.joining.failures >= failuresToWarn && !g.joining.warned && !resizing && g.snapshot.Blocked == nil {
		g.joining.warned = true
		g.Sink(observe.GroupBlocked{Name: joinName(g.Name), Err: fmt.Errorf("simba: this process cannot join the group %q: %w", g.Name, err)})
	}
	g.stopJoining(ctx)
	g.release(ctx, &g.seat)
	delay := g.Params.Pause(g.joining.failures)
	g.joining.failures++
	ctx.After(delay, joinNow{})
}
