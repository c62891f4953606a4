package experiment

import (
	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/sim"
	"github.com/simba-go/simba/term"
)

// termTracker measures, in true time, how long no client leads and how long two clients
// lead. A term begins or is extended only in a step of the simulation, but it can expire between
// two steps. So the tracker looks at all terms after each step, and computes when they will
// expire.
type termTracker struct {
	simulation *simulation
	clients    []*trackedClient
	measuring  bool
	last       actor.Instant // of the last look

	crashed   *trackedClient // a leader without a successor yet, or nil
	crashedAt actor.Instant
}

type trackedClient struct {
	*sim.Client
	end              actor.Instant // of the term, in true time; zero for no term
	disturbed        bool          // it is paused or cut off
	undisturbedSince actor.Instant // the end of the last disturbance
}

func newTermTracker(s *simulation) *termTracker {
	t := &termTracker{simulation: s}
	s.OnStep(t.look)
	return t
}

func (t *termTracker) add(client *sim.Client) {
	c := &trackedClient{Client: client}
	t.clients = append(t.clients, c)
	client.Sink = func(e observe.Event) { t.event(c, e) }
}

func (t *termTracker) begin() {
	t.look()
	t.measuring, t.last = true, t.simulation.Now()
}

func (t *termTracker) end() {
	t.look()
	t.measuring = false
}

// look measures the time since the last look, and reads all terms.
func (t *termTracker) look() {
	now := t.simulation.Now()
	before := t.valid(now)
	if t.measuring {
		t.measure(now)
	}
	t.last = now
	for _, c := range t.clients {
		c.look()
		if t.simulation.setup.steps != nil && !c.Connected() { // a scenario does not call disturb
			c.undisturbedSince = now
		}
	}
	after := t.valid(now)
	if t.measuring && after > 1 && before <= 1 {
		t.simulation.measure.Overlaps++
	}
	if t.crashed != nil && after > 0 {
		t.recovered()
	}
}

// valid counts the terms that are valid at an instant, by the last look.
func (t *termTracker) valid(at actor.Instant) (n int) {
	for _, c := range t.clients {
		if c.end > at {
			n++
		}
	}
	return n
}

// measure adds the time since the last look, in which terms may have ended and none began.
func (t *termTracker) measure(now actor.Instant) {
	var first, second actor.Instant // the two latest ends
	for _, c := range t.clients {
		if c.end > first {
			first, second = c.end, first
		} else {
			second = max(second, c.end)
		}
	}
	m := &t.simulation.measure
	m.Time += now.Sub(t.last)
	m.Leaderless += max(0, now.Sub(max(first, t.last)))
	m.Overlap += max(0, min(second, now).Sub(t.last))
}

// look computes when the client's term will end unless it is extended.
func (c *trackedClient) look() {
	var held *term.Term
	if e := c.Elections[job]; e != nil {
		held = e.Term()
	}
	if held == nil {
		c.end = 0
		return
	}
	c.end = c.TrueTime(term.ExpiresAt(held))
}

// leaderCrashes starts to measure a failover. The caller crashes the leader right after it.
func (t *termTracker) leaderCrashes(client *sim.Client) {
	t.look()
	t.crashed, t.crashedAt = t.find(client), t.simulation.Now()
	t.crashed.end = 0
}

// recovered ends the measurement of a failover, if one is under way.
func (t *termTracker) recovered() {
	if t.crashed != nil {
		t.simulation.measure.Failovers = append(t.simulation.measure.Failovers, t.simulation.Now().Sub(t.crashedAt))
		t.crashed = nil
	}
}

// disturb calls f, which pauses a client or cuts it off for a while.
func (t *termTracker) disturb(client *sim.Client, f func()) {
	c := t.find(client)
	c.disturbed = true
	f()
	c.disturbed, c.undisturbedSince = false, t.simulation.Now()
}

func (t *termTracker) find(client *sim.Client) *trackedClient {
	for _, c := range t.clients {
		if c.Client == client {
			return c
		}
	}
	panic("experiment: a client that was not added")
}

// event counts the terms that were lost without need: the process had run, and had been
// connected, for a lease at least.
func (t *termTracker) event(c *trackedClient, e observe.Event) {
	r, ok := e.(observe.Revoked)
	if !ok || r.Name != job || !t.measuring || r.Reason.Voluntary() {
		return
	}
	if !c.disturbed && (c.undisturbedSince == 0 || t.simulation.Now().Sub(c.undisturbedSince) > t.simulation.setup.Lease) {
		t.simulation.measure.Needless++
	}
}
