package sim

import (
	"slices"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/batchsize"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/session"
	"github.com/simba-go/simba/term"
)

// namesContract checks that a session actor makes attempts, watches names and leaves queues as soon as it can. Regular retries repair most
// omissions of this kind, so other invariants do not notice them.
type namesContract struct {
	client    *Client
	joins     joins
	open      bool
	exchanges bool // of the store: watches may linger, and attempts may be paired with releases
	names     map[string]*nameState
	changed   []*nameState // to check when the actor has sent all that it has collected
	contended []*claim
	held      []heldTerm
	attempts  []sentAttempt   // that have neither an answer nor a timeout
	releasing []backend.Lease // of the last call, until one succeeds
	renewing  bool            // a renewal is under way
	wasSlow   bool            // a large call has failed, after which the session may limit its calls
	samples   bool            // it has had so many candidates that it may check only a sample (R26)

	headStartEnd actor.Instant // by timerTime (R26a)
	prolonged    bool          // the session has received a StandBack since it was opened
}

// nameState is what the messages of a session actor say about a name.
type nameState struct {
	name     string
	owner    *claim
	changed  bool
	held     bool
	attempts int  // under way
	queued   bool // the last attempt may have left the session in the store's queue
	unused   bool // a renewal has listed its lease, which the session must release
	watched  bool // at the store
	watchers []actor.Ref
}

// claim is an election or lock that has joined names, or waits for that.
type claim struct {
	session.Join
	replyTo actor.Ref
	since   actor.Instant
	states  []*nameState

	candidacy session.Contend // the zero value while it does not contend
	withdrawn bool
	lost      bool          // an attempt has not won
	inQueue   bool          // according to the answer to the last attempt
	missing   string        // of several names, the first one for which it waits in a queue
	due       string        // why it needs an attempt now; empty if it needs none
	retryAt   actor.Instant // the latest time for the next attempt, by timerTime; 0 if there is none

	standsBack bool // it needs no attempt before headStartEnd
}

func (o *claim) contends() bool { return o != nil && o.candidacy.Candidacy != 0 }

type heldTerm struct {
	*term.Term
	renewed bool // a renewal was sent after the win
}

type sentAttempt struct {
	*backend.AcquireRequest
	at    actor.Instant
	parts []attemptPart // one for each name
}

type attemptPart struct {
	state     *nameState
	owner     *claim // nil if the attempt leaves a queue
	candidacy uint64
}

// maxAttempts is the number of attempts that a session may have under way.
const maxAttempts = 4

// maxHold is for how long a call may keep others back at a store with exchanges (R70).
const maxHold = 3 * time.Millisecond

// A session with more than manyCandidates may leave one out of maxSkips checks in a row (R26).
const manyCandidates, maxSkips = 256, 7

// latestAttempt returns retryAt, plus the checks that the owner may miss.
func (c *namesContract) latestAttempt(o *claim) actor.Instant {
	if p := c.client.cluster.Params; c.samples && o.inQueue {
		return o.retryAt.Add(maxSkips * (p.Lease + p.RetryJitter + timerRounding))
	}
	return o.retryAt
}

// touch returns the state of a name, and marks it as changed.
func (c *namesContract) touch(name string) *nameState {
	n := c.names[name]
	if n == nil {
		n = &nameState{name: name}
		c.names[name] = n
	}
	c.mark(n)
	return n
}

func (c *namesContract) mark(states ...*nameState) {
	for _, n := range states {
		if !n.changed {
			n.changed, c.changed = true, append(c.changed, n)
		}
	}
}

func (c *namesContract) makeDue(o *claim, why string) {
	if o.contends() && !o.standsBack {
		o.due = why
		c.mark(o.states...)
	}
}

func (c *namesContract) endCandidacy(o *claim) {
	if o.contends() {
		o.candidacy, o.lost, o.due, o.missing, o.retryAt = session.Contend{}, false, "", "", 0
		o.standsBack = false
		for _, n := range o.states {
			n.unused = false
		}
		c.contended = slices.DeleteFunc(c.contended, func(other *claim) bool { return other == o })
		c.mark(o.states...)
	}
}

func (c *namesContract) dropTerms(drop func(heldTerm) bool) {
	c.held = slices.DeleteFunc(c.held, func(t heldTerm) bool {
		if !drop(t) {
			return false
		}
		c.touch(t.Name()).held = false
		return true
	})
}

func (c *namesContract) check(s *step) {
	v := c.client.Snapshot()
	if v != nil && v.State == session.Closed {
		wantShown(s, "Leases", v.Leases, 0)
		return
	}
	for _, e := range s.events {
		c.onEvent(s, e)
	}
	c.onReceived(s)
	c.samples = c.samples || len(c.contended) > manyCandidates
	for _, m := range s.sent {
		c.onSent(s, m)
	}
	c.joins.checkWaiting(s)
	if v != nil {
		wantShown(s, "Leases", v.Leases, len(c.held))
	}
	if len(c.changed) > 0 && !s.actor.hasTimer(0) && !(c.exchanges && s.actor.hasTimer(maxHold)) {
		c.changed = slices.DeleteFunc(c.changed, func(n *nameState) bool {
			n.changed = !c.checkName(s, n)
			return !n.changed
		})
	}
}

// checkName checks that the session has nothing to do for a name. It returns false if the session has a reason to wait.
func (c *namesContract) checkName(s *step, n *nameState) (done bool) {
	o := n.owner
	s.wantAction(NoNeedlessWait, n.watched, len(n.watchers) > 0 || o.contends() && o.lost || n.watched && c.exchanges, "watch the name", n.name)
	blocked := !c.open || len(c.attempts) >= maxAttempts || n.attempts > 0 || c.sparesStore()
	switch {
	case n.unused:
		if c.releasing != nil || len(c.attempts) > 0 || c.sparesStore() {
			return false
		}
		s.violate(NoUnusedLease, "does not release %q, which a renewal lists, and which no election or lock may keep", n.name)
	case o.contends() && o.due != "":
		if blocked || c.releasing != nil || slices.ContainsFunc(o.states, func(n *nameState) bool { return n.held || n.attempts > 0 }) {
			return false
		}
		s.violate(NoNeedlessWait, "makes no attempt for %q, although %s", n.name, o.due)
	case n.queued && (o == nil || o.withdrawn):
		if blocked || len(c.attempts) > 0 {
			return false
		}
		s.violate(NoPlaceLeft, "does not leave the queue of %q, for which no election or lock contends", n.name)
	}
	return true
}

// sparesStore reports whether the session may keep calls back for the sake of a slow store.
func (c *namesContract) sparesStore() bool {
	return c.wasSlow && (c.renewing || len(c.attempts) > 0 || c.client.Snapshot().State == session.Suspended)
}

func (c *namesContract) onEvent(s *step, event observe.Event) {
	switch e := event.(type) {
	case observe.SessionOpened:
		c.open = true
		if a, ok := s.received.(*backend.OpenAnswer); ok && a.Exchanges {
			c.exchanges = true
		}
		c.prolonged = false
		c.allowHeadStart(s, 0)
		for _, o := range c.contended {
			if o.candidacy.Courteous && o.lost {
				o.standsBack, o.due = true, ""
			}
			c.makeDue(o, "it has a new session")
		}
	case observe.GrantsWithheld:
		c.allowHeadStart(s, e.For)
	case observe.SessionEnded:
		c.open, c.held, c.attempts, c.releasing, c.renewing = false, nil, nil, nil, false
		for _, n := range c.names { //deterministic:ignore all get the same values
			n.held, n.attempts, n.queued, n.unused = false, 0, false, false
		}
	case observe.Released:
		c.wasSlow = c.wasSlow || e.Result == observe.Unknown && e.Leases > batchsize.Min
		if e.Result == observe.Succeeded {
			c.releasing = nil
		}
	case observe.Attempted:
		c.wasSlow = c.wasSlow || e.Result == observe.Unknown && e.Names > batchsize.Min
		if e.Result != observe.Expired {
			c.onAttemptEnded(s, e)
		}
	case observe.Renewed:
		c.renewing = false
		if a, ok := s.received.(*backend.RenewAnswer); ok && e.Result == observe.Succeeded && a.Renewal.Complete {
			c.onListed(s, a.Renewal.Leases)
		}
	}
}

// allowHeadStart lets courteous candidates wait, counted from when the store grants leases (R26a).
func (c *namesContract) allowHeadStart(s *step, withheld time.Duration) {
	c.headStartEnd = max(c.headStartEnd, s.actor.node.timerTime().Add(withheld+c.headStart()+timerRounding))
}

func (c *namesContract) headStart() time.Duration {
	return min(c.client.cluster.Params.RenewInterval*12/5, 12*time.Second)
}

// headStartIsOver reports whether the session has handled the last timer of its head start by then.
func (c *namesContract) headStartIsOver(at actor.Instant) bool {
	if c.prolonged {
		return c.headStartEnd.Add(c.headStart()/2+timerRounding) < at
	}
	return c.headStartEnd < at
}

// onListed handles the leases that a renewal lists (R24, R25).
func (c *namesContract) onListed(s *step, leases []backend.Lease) {
	c.dropTerms(func(t heldTerm) bool {
		lost := t.renewed && !slices.ContainsFunc(leases, func(l backend.Lease) bool { return l.Token == t.Token() && l.Name == t.Name() })
		if lost && t.Reason() == term.None {
			s.violate(LostLeaseNoticed, "keeps %s, which the renewal does not list", describeTerm(t.Term))
		}
		return lost
	})
	for _, l := range leases {
		switch n := c.names[l.Name]; {
		case n == nil || n.held:
		case !n.owner.contends() || n.owner.missing != "" && n.name > n.owner.missing:
			n.unused = c.releasing == nil // otherwise it may be in that call
			c.mark(n)
		case len(n.owner.states) == 1 && n.attempts == 0:
			c.makeDue(n.owner, "a renewal lists its lease")
		}
	}
}

// endedAttempt returns the index of the attempt that an event is about, or -1.
func (c *namesContract) endedAttempt(s *step, e observe.Attempted) int {
	id, _ := resultOf(s.received)
	found := -1
	for i, a := range c.attempts {
		if a.ID == id || id == 0 && a.at.Add(e.Took) == s.now && (found < 0 || a.Timeout < c.attempts[found].Timeout) {
			found = i
		}
	}
	return found
}

func (c *namesContract) onAttemptEnded(s *step, e observe.Attempted) {
	i := c.endedAttempt(s, e)
	if i < 0 {
		return // checkResult reports it
	}
	a, p := c.attempts[i], c.client.cluster.Params
	c.attempts = slices.Delete(c.attempts, i, i+1)
	answer, _ := s.received.(*backend.AcquireAnswer)
	failed := answer == nil || answer.Err != nil
	for i, part := range a.parts {
		n, o, pause := part.state, part.owner, p.RenewInterval/2
		c.mark(n)
		n.attempts--
		if n.queued = failed && a.Mode == backend.EachOrQueue || !failed && answer.Outcomes[i].Queued; n.queued && !failed {
			pause = min(p.Lease, answer.Outcomes[i].Holder.Remaining)
		}
		if !o.contends() || o.candidacy.Candidacy != part.candidacy {
			continue
		}
		// The refused try of a plain lock begins no watch, which would make a store announce brief locks.
		givesUp := o.candidacy.Once && o.candidacy.Plain && !failed && answer.Outcomes[i].Holder.Held
		o.lost, o.inQueue = o.lost || !givesUp, n.queued && !failed // unless Won follows
		if o.inQueue && (o.missing == "" || n.name < o.missing) {
			o.missing = n.name
		}
		if len(o.states) == 1 {
			o.retryAt = s.actor.node.timerTime().Add(pause + p.RetryJitter + timerRounding) // R26
		}
		if (failed || o.candidacy.Report) && s.sentTo(o.Owner) == nil {
			s.violate(TrueResults, "does not tell %s the result of its attempt", o.Owner)
		}
	}
}

func (c *namesContract) onReceived(s *step) {
	switch m := s.received.(type) {
	case session.Join:
		o := &claim{Join: m, replyTo: s.replyTo, since: s.now}
		for _, name := range m.Names {
			o.states = append(o.states, c.touch(name))
		}
		c.joins.add(s, o)
	case session.StandBack:
		c.prolonged = true
	case session.Contend:
		if o := c.touch(m.Name).owner; o != nil {
			if !o.contends() {
				c.contended = append(c.contended, o)
			}
			o.candidacy, o.withdrawn = m, false
			c.makeDue(o, "its owner has begun to contend")
		}
	case session.Withdraw:
		if o := c.touch(m.Name).owner; o != nil {
			o.withdrawn = true
			c.endCandidacy(o)
		}
	case session.Leave:
		c.onLeave(m)
	case session.Release:
		c.dropTerms(func(t heldTerm) bool { return t.Term == m.Term })
	case session.Watch:
		n := c.touch(m.Name)
		n.watchers = append(n.watchers, m.Watcher)
	case session.Unwatch:
		n := c.touch(m.Name)
		n.watchers = slices.DeleteFunc(n.watchers, func(w actor.Ref) bool { return w == m.Watcher })
	case session.Check:
		for _, o := range c.contended {
			if n := o.states[0]; len(o.states) == 1 && o.inQueue && n.attempts == 0 {
				c.makeDue(o, "the holder may have expired while the machine was asleep")
			}
		}
	case *backend.Granted:
		c.makeDue(c.touch(m.Name).owner, "the store has given it the lease")
	case *backend.Freed:
		for _, name := range m.Names {
			n := c.touch(name)
			c.makeDue(n.owner, "the store has reported a name as free") // R27
			if slices.ContainsFunc(n.watchers, func(w actor.Ref) bool { return s.sentTo(w) == nil }) {
				s.violate(NoNeedlessWait, "does not tell all watchers that %q is free", name)
			}
		}
	}
}

func (c *namesContract) onLeave(m session.Leave) {
	c.joins.remove(m.Owner)
	o := c.touch(m.Name).owner
	if o == nil || o.Owner != m.Owner {
		return
	}
	c.endCandidacy(o)
	for _, n := range o.states {
		if n.held {
			c.dropTerms(func(t heldTerm) bool { return t.Name() == n.name })
		}
		n.owner = nil
		c.mark(n)
	}
}

func (c *namesContract) onSent(s *step, sent sentMessage) {
	switch m := sent.msg.(type) {
	case session.Done:
		c.joins.grant(s, sent.to)
	case session.Won:
		for _, t := range m.Terms {
			n := c.touch(t.Name())
			n.held, n.queued = true, false
			c.held = append(c.held, heldTerm{Term: t})
			c.endCandidacy(n.owner)
		}
	case session.NotWon:
		// An owner that tries once has its answer, and a further attempt could win a name that it is about to leave (R27).
		for _, o := range c.contended {
			if o.Owner == sent.to && o.candidacy.Once && slices.ContainsFunc(m.Holders, func(h backend.Holder) bool { return h.Held }) {
				o.due = ""
			}
		}
	case *backend.AcquireRequest:
		c.onAttempt(s, m)
	case *backend.ReleaseRequest:
		if m.Session == c.client.Snapshot().Session {
			c.releasing = m.Leases
			for _, l := range m.Leases {
				c.touch(l.Name).unused = false
			}
		}
	case *backend.WatchRequest:
		for _, name := range m.Remove {
			c.touch(name).watched = false
		}
		for _, name := range m.Add {
			c.touch(name).watched = true
		}
	case *backend.RenewRequest:
		c.renewing = true
		for i := range c.held {
			c.held[i].renewed = true
		}
		arrived := s.actor.node.arrivalTime() // the actor has handled all earlier timers, unless the renewal overtook them
		for _, o := range c.contended {
			if o.standsBack && c.headStartIsOver(arrived) && !s.monitor.cluster.overtook {
				o.standsBack = false
				c.makeDue(o, "the head start of the last holder is over")
			}
			if o.retryAt != 0 && c.latestAttempt(o) < arrived && !s.monitor.cluster.overtook {
				c.makeDue(o, "the time for the next attempt has passed")
			}
		}
	}
}

func (c *namesContract) onAttempt(s *step, r *backend.AcquireRequest) {
	a := sentAttempt{r, s.now, make([]attemptPart, len(r.Names))}
	release, ok := firstSent[*backend.ReleaseRequest](s)
	paired := ok && c.exchanges && release.Paired && release.ID+1 == r.ID // R70
	for i, name := range r.Names {
		n := c.touch(name)
		o := n.owner
		n.attempts, n.unused = n.attempts+1, false
		a.parts[i].state = n
		if !o.contends() || r.Mode == backend.Each && !o.candidacy.Once {
			continue // it leaves the queue
		}
		a.parts[i], o.due, o.missing, o.retryAt = attemptPart{n, o, o.candidacy.Candidacy}, "", "", 0
		o.standsBack = false
		switch {
		case o.candidacy.Once && r.Mode == backend.EachOrQueue:
			s.violate(NoPlaceLeft, "joins the queue of %q for a lock that tries only once", name)
		case r.Mode != backend.Each && (n.held || !paired && slices.ContainsFunc(c.releasing, func(l backend.Lease) bool { return l.Name == name })):
			s.violate(oneInFlight, "attempts %q before the release of its last lease is complete", name)
		}
	}
	if c.attempts = append(c.attempts, a); len(c.attempts) > maxAttempts {
		s.violate(ConstantCallRate, "has %d attempts under way, want at most %d", len(c.attempts), maxAttempts)
	}
}
