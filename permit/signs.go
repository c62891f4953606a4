package permit

import (
	"strconv"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
)

// signs are leases with which a waiter tells other clients what it needs. They work on all stores,
// whereas only some let others read a note.
//
// Invariant: a sign lasts no longer than the turn. The limit never depends on a sign, so the turn
// does not wait for it, and goes on if it is lost. Neither does the exclusion of plain locks, except
// in the case that tokenToExceed describes.
type signs struct {
	*env
	leases *leaseSet
	// alone, NAME:reader.alone or NAME:slot.alone, says that the holder of the queue is a writer,
	// lowers the limit, or waits for a plain lock of its own client. A caller that tries once need not
	// wait for the end of that turn, and no waiter overtakes it.
	alone *lease
	timer actor.Timer // delays alone in the last case, because most such waits are short
	// raise, NAME:slot.upN, says that a waiter wants a limit above N. If N is the limit in force,
	// the clients ahead of it go to the end of the queue.
	raise     *lease
	yieldedTo uint64 // the token of the last raise for which this client has done that
}

// signTimeUp is the message of the timer of [signs].
type signTimeUp struct{}

func (s *signs) aloneName() string          { return s.prefix + aloneWord }
func (s *signs) raiseName(limit int) string { return s.prefix + raiseWord + strconv.Itoa(limit) }

func (s *signs) includes(l *lease) bool { return l == s.alone || l == s.raise }
func (s *signs) raising() bool          { return s.raise != nil }

func (s *signs) showAlone(ctx actor.Context) {
	if s.alone == nil {
		s.alone = s.leases.acquire(ctx, s.aloneName())
	}
}

// dropAlone releases that sign. The ticket by, unless nil, waits for that.
func (s *signs) dropAlone(ctx actor.Context, by *Ticket) {
	s.alone.release(ctx, by)
	s.alone = nil
}

// showRaise asks for a limit above this one, in place of any other.
func (s *signs) showRaise(ctx actor.Context, limit int) {
	name := s.raiseName(limit)
	if s.raising() && s.raise.name == name {
		return
	}
	s.dropRaise(ctx)
	s.raise = s.leases.acquire(ctx, name)
}

func (s *signs) dropRaise(ctx actor.Context) {
	s.raise.release(ctx, nil)
	s.raise = nil
}

// lockEnded forgets l if it is a sign, so that it can be shown again.
func (s *signs) lockEnded(l *lease) {
	switch l {
	case s.alone:
		s.alone = nil
	case s.raise:
		s.raise = nil
	}
}

// mustYieldTo reports whether another client shows a raise that this one has not let pass. Once is
// enough to get behind that client, which may have died.
func (s *signs) mustYieldTo(raise backend.Holder) bool {
	return raise.Held && raise.Token != s.yieldedTo
}
