package permit

import (
	"container/list"
	"maps"
	"slices"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/lock"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/term"
)

// lease is a lease that the client holds or waits for, through the actor of a lock.
type lease struct {
	name      string
	lock      actor.Ref  // nil until it is started
	term      *term.Term // nil until it is won
	contended bool       // the store has answered that another session holds it
	inUse     bool       // another lock or election of this client has the name
	joined    bool       // only for NAME: no other lock or election of this client can get it any more
	reserved  bool       // only for NAME: its lock joins, and does not contend yet
	announced bool       // Elected was emitted, so Revoked must follow
	taking    bool       // it is one of turn.slots
	released  bool       // the resource has given it up, and only waits for the end of its lock
	users     list.List  // the tickets that have its term
	releaser  *Ticket    // waits for the release, or nil
}

func (s *lease) valid() bool { return s.term != nil && s.term.Valid() }

// running reports whether s, which may be nil, is started and not given up.
func (s *lease) running() bool { return s != nil && s.lock != nil && !s.released }

// release frees a lease, which may be nil, or stops waiting for it. The ticket by, unless nil,
// waits for that.
func (s *lease) release(ctx actor.Context, by *Ticket) {
	if s.running() {
		s.giveUp(by)
		s.unlock(ctx)
	}
}

// giveUp is the first half of release. It leaves the lock running.
func (s *lease) giveUp(by *Ticket) {
	s.released, s.releaser = true, by
	if by != nil {
		by.releasing++
	}
}

// unlock is the second half of release. No resource needs the answer: the lock reports its end.
func (s *lease) unlock(ctx actor.Context) {
	ctx.Send(s.lock, actor.NewRequest(lock.Release{}, address{manager: ctx.Self()}))
}

// leaseSet has the leases of a resource: slots, queue, signs and the name.
//
// Invariant: a lease is in byID from the start of its lock to the end. It is in granted from its
// first grant until neither a caller nor the turn uses it.
type leaseSet struct {
	*env
	byID    map[uint64]*lease
	granted map[string]*lease // by name: the slots of callers, or the name for a writer
}

func (ls *leaseSet) isEmpty() bool    { return len(ls.byID) == 0 }
func (ls *leaseSet) hasGranted() bool { return len(ls.granted) > 0 }

// listGranted returns the leases that callers use, in the order of their names.
func (ls *leaseSet) listGranted() []*lease {
	var leases []*lease
	for _, name := range slices.Sorted(maps.Keys(ls.granted)) {
		leases = append(leases, ls.granted[name])
	}
	return leases
}

// acquire returns a lease for which the client now contends.
func (ls *leaseSet) acquire(ctx actor.Context, name string) *lease {
	s := &lease{name: name}
	ls.start(ctx, s)
	return s
}

// start spawns a lock that tells the resource how its attempts, its term and its actor end.
func (ls *leaseSet) start(ctx actor.Context, s *lease) {
	news := ls.address(ctx, ls.newID())
	inner := lock.New(lock.Config{Names: []string{s.name}, Session: ls.Session, Sink: func(e observe.Event) {
		if _, ok := e.(observe.Revoked); ok {
			news.Tell(e)
		}
	}})
	s.lock = ls.Spawn("lock "+s.name, &reportingLock{
		inner: inner, name: s.name, session: ls.Session, news: news, reportsJoin: s.name == ls.name, reserved: s.reserved,
	})
	ls.byID[news.id] = s
	ctx.Send(s.lock, actor.NewRequest(lock.Acquire{}, news))
}

// markGranted records that a caller gets the term of s, and announces that the first time.
func (ls *leaseSet) markGranted(s *lease) {
	if s.announced {
		return
	}
	s.announced = true
	ls.granted[s.name] = s
	ls.Sink(observe.Elected{Name: s.name, Token: s.term.Token()})
}

// markUnused undoes markGranted. A later lease with the same name stays granted.
func (ls *leaseSet) markUnused(s *lease) {
	if ls.granted[s.name] == s {
		delete(ls.granted, s.name)
	}
}

// forget removes a lease whose lock has ended, and tells the ticket that waits for that.
func (ls *leaseSet) forget(ctx actor.Context, id uint64) {
	if t := ls.byID[id].releaser; t != nil {
		t.releasing--
		t.finish(ctx)
	}
	delete(ls.byID, id)
}

func (ls *leaseSet) forgetAll(ctx actor.Context) {
	for _, id := range slices.Sorted(maps.Keys(ls.byID)) {
		ls.forget(ctx, id)
	}
}
