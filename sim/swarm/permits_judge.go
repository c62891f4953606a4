package swarm

import (
	"slices"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/permit"
	"github.com/simba-go/simba/sim"
	"github.com/simba-go/simba/term"
)

// grantTime is how long the calls can take between the read that allows a permit and its grant.
const grantTime = 10 * maxRoundDelay

// plainLockJudge checks R68 and R68a after each step, for one plain lock and the callers of its name.
// It has no exemption for the late release of a slot (R68a), because the store delays no release in
// these rounds. So it reports that limit if a caller gives up during the attempt for its slot, and
// the next client reads before the release: in about one of 8,000 simulations with permits.
type plainLockJudge struct {
	*Simulation
	plain  *judgedCall // nil until it asks
	calls  []*judgedCall
	thawed map[*sim.Client]actor.Instant
	hidden actor.Instant // when the process of the plain lock last had a slot
	// unprotected says that the round has met the limit that lacksSign describes.
	unprotected bool
}

// judgedCall is a call for a permit, a read lock or the plain lock. Its instants are true times.
type judgedCall struct {
	clientLock
	asked, granted actor.Instant
}

func (j *plainLockJudge) newCall(cl *sim.Client, l *sim.Lock) *judgedCall {
	c := &judgedCall{clientLock: clientLock{l, cl, cl.Generation()}, asked: j.Now()}
	l.Acquired.Then(func(actor.Message) { c.granted = j.Now() })
	return c
}

func (c *judgedCall) crashed() bool { return c.generation != c.client.Generation() }

func (c *judgedCall) valid() bool {
	return holds(c.Lock) && !c.crashed() && c.client.Now().Before(term.ExpiresAt(c.Terms()[0]))
}

// thaw resumes a frozen client, which only now acts on the answers that it has received.
func (j *plainLockJudge) thaw(cl *sim.Client) {
	if cl.Paused() {
		j.thawed[cl] = j.Now()
		cl.Resume()
	}
}

func (j *plainLockJudge) check() {
	if j.plain == nil || !j.plain.valid() {
		return
	}
	own := slices.DeleteFunc(j.StoreData().Inspect(j.Store.Now(), nil), func(h backend.Holder) bool {
		return h.Session != j.plain.Terms()[0].Session()
	})
	if slices.ContainsFunc(own, isSlot) {
		j.hidden = j.Now() // R68a: an overlap may go unnoticed
		j.unprotected = j.unprotected || j.lacksSign(own)
	}
	for _, c := range j.calls {
		if c.valid() {
			j.checkOverlap(c)
		}
	}
}

func isSlot(h backend.Holder) bool {
	l, ok := permit.ParseName(h.Name)
	return ok && l.Slot >= 0
}

// lacksSign reports whether the process of the plain lock, which has the leases own, has frozen in its
// turn without a sign, and the clock has reached the raised tokens during that turn. Waiters can then
// overtake it; see tokenToExceed in package permit.
func (j *plainLockJudge) lacksSign(own []backend.Holder) bool {
	t := &j.permits.tokens
	isSign := func(h backend.Holder) bool { return h.Name == j.permits.leaseName("alone") }
	isRaisedQueue := func(h backend.Holder) bool {
		return h.Name == j.permits.leaseName("queue") && h.Token < t.ceiling && t.ceiling <= j.StoreWallClock(j.Store.Now())
	}
	return !j.CountsTokens && j.plain.client.Paused() && !slices.ContainsFunc(own, isSign) && slices.ContainsFunc(own, isRaisedQueue)
}

// checkOverlap judges a call that is valid together with the plain lock.
func (j *plainLockJudge) checkOverlap(c *judgedCall) {
	since := max(j.plain.granted, j.thawed[c.client])
	var fault string
	switch {
	case c.granted < j.plain.asked:
		fault = "was held before the lock asked"
	case c.asked > j.plain.granted && !j.unprotected:
		fault = "was asked for while the lock was held"
	case c.granted.Sub(since) > grantTime && !j.unprotected:
		fault = "was granted while the lock was held"
	case j.Now().Sub(max(since, c.granted, j.hidden)) > lease:
		fault = "has not ended within a lease"
	default:
		return
	}
	j.Violate(sim.PlainLockExcludes, "%q on %v overlaps with a plain lock on %v, and %s", c.Terms()[0].Name(), c.client, j.plain.client, fault)
}
