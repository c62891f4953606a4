package scheduleset

import (
	"maps"
	"slices"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/session"
)

// New returns the behaviour of a set. After [Stop], its actor ends with its last schedule.
func New(c Config) actor.Behavior {
	return actor.AbortOnPanic(&set{
		Config:  c,
		machine: actor.NewMachine(Table),
		entries: entries{running: make(map[string]*entry), unlisted: make(map[string]bool)},
	})
}

// set is the actor.
//
// Invariant: at most one census or retirement is under way, and the set outlives it.
type set struct {
	Config
	machine actor.Machine[State, Event]
	entries entries

	round    int
	step     actor.Ref // the census or retirement that is under way, or nil
	seat     seat
	members  []string // the sessions that hold seats, in the order of the seats
	mustScan bool     // the members have changed since the last search for unlisted jobs
}

// roundDue is the timer for the next round.
type roundDue struct{}

// Receive handles one message.
func (s *set) Receive(ctx actor.Context, msg actor.Message) {
	switch m := msg.(type) {
	case *actor.Request:
		s.request(ctx, m)
	case Ended:
		s.entries.ended(ctx, m.Name)
	case roundDue:
		s.beginRound(ctx)
	case counted:
		s.counted(ctx, m)
	case retired:
		s.mustScan = m.mustScan
		s.entries.retired(m.open)
		s.endRound(ctx, m.err)
	case actor.Exited:
		if m.Ref == s.step { // it has panicked before it had a result
			s.endRound(ctx, m.Err)
		}
	}
	if s.isStopping() && s.step == nil {
		s.seat.leave(ctx)
		if len(s.entries.running) == 0 {
			ctx.Stop()
		}
	}
}

func (s *set) isStopping() bool { return s.machine.State() == Stopping }

func (s *set) request(ctx actor.Context, r *actor.Request) {
	switch m := r.Message.(type) {
	case Update:
		s.update(ctx, m)
		ctx.Send(r.ReplyTo(), session.Done{})
	case Stop:
		s.machine.Apply(ctx, StopAsked)
		if s.step != nil {
			ctx.Send(s.step, Stop{})
		}
		ctx.Send(r.ReplyTo(), s.entries.stop(ctx))
	}
}

func (s *set) update(ctx actor.Context, list Update) {
	if s.isStopping() {
		return
	}
	s.entries.update(ctx, list)
	if s.machine.State() == Empty {
		s.machine.Apply(ctx, FirstList)
		s.beginRound(ctx)
	}
}

func (s *set) beginRound(ctx actor.Context) {
	if s.isStopping() || !s.machine.Apply(ctx, Count) {
		return
	}
	if view := s.Session.Load(); view == nil || view.State != session.Live {
		s.endRound(ctx, nil) // the session reports that
		return
	}
	if s.seat.isTaken() && !s.seat.term.Valid() {
		s.seat.leave(ctx)
	}
	s.step = ctx.Spawn("census "+s.Name, &census{Config: s.Config, set: ctx.Self(), seat: s.seat})
}

func (s *set) counted(ctx actor.Context, m counted) {
	s.seat = m.seat
	if m.err != nil || s.isStopping() {
		s.endRound(ctx, m.err)
		return
	}
	if !slices.Equal(m.members, s.members) {
		s.members, s.mustScan = m.members, true
		s.forgetOffers()
	}
	if s.seat.isTaken() || len(s.members) == maxSeats { // otherwise the store grants no leases yet
		s.entries.age(ctx)
	}
	s.spread(ctx)
	s.retire(ctx)
}

func (s *set) retire(ctx actor.Context) {
	view := s.Session.Load()
	// A deployment may have replaced all processes that listed a job. One member looks for those.
	s.mustScan = s.mustScan && slices.Index(s.members, view.Session) == 0
	hasWork := s.mustScan || len(s.entries.unlisted) > 0
	if !hasWork || !view.ExtendedNotes { // operators cannot list the jobs of a store without them
		s.endRound(ctx, nil)
		return
	}
	s.machine.Apply(ctx, Retire)
	s.step = ctx.Spawn("retirement "+s.Name, &retirement{
		Config: s.Config, set: ctx.Self(),
		wanted: s.entries.wanted, mustScan: s.mustScan, open: maps.Clone(s.entries.unlisted),
	})
}

func (s *set) endRound(ctx actor.Context, err error) {
	s.step = nil
	if s.isStopping() || !s.machine.Apply(ctx, RoundOver) {
		return
	}
	if err != nil {
		s.Log(RoundFailed{Set: s.Name, Err: err})
	}
	// The pause varies by the golden ratio, so that the rounds do not always meet the runs of a job.
	permille := time.Duration(500 + s.round%1000*618%1000)
	ctx.After(s.Env.Timeout/1000*permille, roundDue{})
	s.round++
}

// Abort stops the schedules after a bug, so that the other processes continue them.
func (s *set) Abort(ctx actor.Context) {
	s.entries.stop(ctx)
	s.seat.leave(ctx)
}

// request sends a request whose answer goes to the calling actor.
func request(ctx actor.Context, to actor.Ref, msg actor.Message) {
	ctx.Send(to, actor.NewRequest(msg, ctx.Self()))
}
