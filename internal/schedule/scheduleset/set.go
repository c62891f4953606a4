package scheduleset

import (
	"maps"
	"slices"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/recovery"
	"github.com/simba-go/simba/session"
)

// New returns the behaviour of a set. After [Stop], its actor ends with its last schedule.
func New(c Config) actor.Behavior {
	return actor.AbortOnPanic(&set{
		Config:  c,
		machine: actor.NewMachine(Table),
		entries: entries{running: make(map[string]*entry), unlisted: make(map[string]bool), young: make(map[string]youth)},
		watched: make(map[string]bool),
	})
}

// set is the actor.
//
// Invariant: at most one census, survey or retirement is under way, and the set outlives it.
type set struct {
	Config
	machine     actor.Machine[State, Event]
	entries     entries
	differences differences
	health      recovery.Replica
	intake      recovery.Intake

	round     int
	step      actor.Ref // the census, survey or retirement that is under way, or nil
	seat      seat
	members   []string // the sessions that hold seats, in the order of the seats
	headcount headcount
	mustScan  bool // the members have changed since the last search for unlisted jobs

	seatNumbers []int // of the members
	search      seatSearch
	steering    steering
	offersLeft  int           // in this round
	excessSince actor.Instant // since when jobs above the share wait for an assignment, or zero

	left          []string        // the unlisted jobs whose schedules have just ended, here or elsewhere
	watched       map[string]bool // the unlisted jobs whose release the session reports
	retiringSince actor.Instant   // when the last retirement began
	nextRound     actor.Instant   // 0 during a round
	pause         actor.Timer     // until nextRound
	isEarly       bool            // the pause is half the usual one
	surveyTook    time.Duration   // counts as a part of the pause, as far as it leaves a slow store some rest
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
		if s.entries.unlisted[m.Name] {
			s.left = append(s.left, m.Name)
		}
	case *backend.Freed:
		s.left = append(s.left, m.Names...)
	case recovery.Stalled:
		s.stalled(ctx, m)
	case recovery.Returned:
		s.health.Returned(m.Began)
	case roundDue:
		s.beginRound(ctx)
	case counted:
		s.counted(ctx, m)
	case surveyed:
		s.surveyed(ctx, m)
	case *requeueDue:
		s.requeueNow(ctx, m)
	case movesDue:
		s.checkMoves(ctx)
	case retired:
		s.retired(ctx, m)
		s.endRound(ctx, m.err)
	case actor.Exited:
		if m.Ref == s.step { // it has panicked before it had a result
			s.endRound(ctx, m.Err)
		}
	}
	if s.step == nil && len(s.left) > 0 {
		s.retireLeft(ctx)
	}
	if s.isStopping() && s.step == nil {
		s.seat.leave(ctx)
		if len(s.entries.running) == 0 {
			ctx.Stop()
		}
	}
}

func (s *set) isStopping() bool { return s.machine.State() == Stopping }

func (s *set) isLive() bool {
	view := s.Session.Load()
	return view != nil && view.State == session.Live
}

func (s *set) request(ctx actor.Context, r *actor.Request) {
	switch m := r.Message.(type) {
	case Update:
		s.update(ctx, m)
		ctx.Send(r.ReplyTo(), session.Done{})
	case Stop:
		s.machine.Apply(ctx, StopAsked)
		s.endWatches(ctx)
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
	s.limitCapacity()
	s.adjustWatches(ctx, s.watched)
	if s.machine.State() == Empty {
		s.machine.Apply(ctx, FirstList)
		s.beginRound(ctx)
	}
}

func (s *set) beginRound(ctx actor.Context) {
	if s.isStopping() || !s.machine.Apply(ctx, Count) {
		return
	}
	s.nextRound = 0
	if !s.isLive() {
		s.endRound(ctx, nil) // the session reports that
		return
	}
	rests := !s.wantsSeat()
	if rests || s.seat.isTaken() && !s.seat.term.Valid() {
		s.seat.leave(ctx)
	}
	s.step = ctx.Spawn("census "+s.Name, &census{
		Config: s.Config, set: ctx.Self(), seat: s.seat, onlyReads: rests, readUpTo: s.lastSeatToRead(),
	})
}

func (s *set) counted(ctx actor.Context, m counted) {
	s.seat = m.seat
	if m.err != nil || s.isStopping() {
		s.endRound(ctx, m.err)
		return
	}
	s.seatNumbers = m.numbers
	if s.round == 0 {
		s.noteColdStart(m.oldest)
	}
	if s.search.isDue {
		s.search.isDue, s.search.isDone = false, true
	}
	if !slices.Equal(m.members, s.members) {
		s.headcount.update(s.members, m.members)
		s.members, s.mustScan = m.members, true
		s.forgetOffers()
		s.restartSteering()
	}
	needsNoSeat := len(s.members) == maxSeats || !s.wantsSeat()
	grantsLeases := s.seat.isTaken() || needsNoSeat
	if grantsLeases && (!s.isEarly || s.round%2 == 0) { // two early rounds count as one
		s.entries.age(ctx, s.Env.Timeout, s.Session.Load().Granted)
	}
	s.offersLeft = maxOffers
	s.advanceRecovery(ctx)
	s.limitCapacity()
	if v := s.newSurvey(ctx); len(v.unread) > 0 {
		s.step = ctx.Spawn("survey "+s.Name, v)
		return
	}
	s.spread(ctx)
	s.retire(ctx)
}

func (s *set) surveyed(ctx actor.Context, m surveyed) {
	if s.isStopping() {
		s.endRound(ctx, nil)
		return
	}
	s.surveyTook = min(m.took, s.duration(maxSurveyCredit))
	if m.err == nil {
		s.lookForMembers(m.holders)
	} else {
		s.Log(RoundFailed{Set: s.Name, Err: m.err}) // the jobs spread without an assignment, too
	}
	s.steer(ctx, m)
	s.spread(ctx)
	s.retire(ctx)
}

func (s *set) retire(ctx actor.Context) {
	view := s.Session.Load()
	// A deployment may have replaced all processes that listed a job. One member looks for those.
	allRest := len(s.members) == 0 && !s.wantsSeat()
	s.mustScan = s.mustScan && (slices.Index(s.members, view.Session) == 0 || allRest)
	mustScan := s.isScanDue(ctx.Now()) || s.mustScan
	suspects := s.dueSuspects(ctx.Now())
	hasWork := mustScan || len(s.entries.unlisted) > 0
	if !hasWork || !view.ExtendedNotes { // operators cannot list the jobs of a store without them
		s.endRound(ctx, nil)
		return
	}
	s.machine.Apply(ctx, Retire)
	s.retiringSince = ctx.Now()
	s.step = ctx.Spawn("retirement "+s.Name, &retirement{
		Config: s.Config, set: ctx.Self(),
		wanted: s.entries.wanted, mustScan: mustScan, open: maps.Clone(s.entries.unlisted), suspects: suspects,
	})
}

// retireLeft marks jobs between two rounds, and at the end of the set. A job that this process was
// the last to list would be overdue until the next round, or forever.
func (s *set) retireLeft(ctx actor.Context) {
	if s.isStopping() && len(s.entries.running) > 0 || !s.isStopping() && !ctx.Now().Before(s.nextRound) {
		return // Receive calls this again when the schedules have ended, or after the due round
	}
	open := make(map[string]bool)
	for _, name := range s.left {
		if s.entries.unlisted[name] { // it may have returned meanwhile
			open[name] = true
		}
	}
	s.left = nil
	if len(open) == 0 || !s.isLive() || !s.Session.Load().ExtendedNotes {
		return
	}
	s.retiringSince = ctx.Now()
	s.step = ctx.Spawn("retirement "+s.Name, &retirement{Config: s.Config, set: ctx.Self(), open: open, justLeft: true})
	if s.isStopping() {
		ctx.Send(s.step, Stop{})
	} else {
		s.machine.Apply(ctx, Retire)
		s.pause.Stop()
	}
}

func (s *set) retired(ctx actor.Context, m retired) {
	if s.isStopping() { // no job counts as listed any more
		return
	}
	s.mustScan = s.mustScan && !m.scanned
	s.entries.retired(m.open)
	if m.hasMarked && len(s.entries.wanted) > 0 { // a list may be empty by mistake, or only for a moment
		ctx.Spawn("pause review "+s.Name, &pauseReview{Config: s.Config, wanted: s.entries.wanted})
	}
	s.warnOfDifferences(ctx.Now(), m.elsewhere)
	if m.err == nil {
		s.adjustWatches(ctx, m.open)
	} else { // the retirement has not read all holders
		s.adjustWatches(ctx, s.watched)
	}
}

func (s *set) endRound(ctx actor.Context, err error) {
	s.step = nil
	if s.isStopping() || !s.machine.Apply(ctx, RoundOver) {
		return
	}
	if err != nil {
		s.Log(RoundFailed{Set: s.Name, Err: err})
	}
	if s.nextRound == 0 {
		// The pause varies by the golden ratio, so that the rounds do not always meet the runs of a job.
		permille := time.Duration(500 + s.round%1000*618%1000)
		if s.isEarly = s.expectsNewcomers(); s.isEarly {
			permille = 500
		}
		s.nextRound = ctx.Now().Add(s.Env.Timeout/1000*permille - s.surveyTook)
		s.surveyTook = 0
		s.round++
	}
	s.pause = ctx.After(max(s.nextRound.Sub(ctx.Now()), 0), roundDue{})
}

// Abort stops the schedules after a bug, so that the other processes continue them.
func (s *set) Abort(ctx actor.Context) {
	s.entries.stop(ctx)
	s.endWatches(ctx)
	s.seat.leave(ctx)
}

// request sends a request whose answer goes to the calling actor.
func request(ctx actor.Context, to actor.Ref, msg actor.Message) {
	ctx.Send(to, actor.NewRequest(msg, ctx.Self()))
}
