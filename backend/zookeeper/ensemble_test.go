package zookeeper

import (
	"context"
	"fmt"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend/internal/drivertest"
	"github.com/simba-go/simba/internal/testkit/proxy"
	"github.com/simba-go/simba/internal/testkit/servers"
	"github.com/simba-go/simba/internal/testkit/testseed"
)

// tick is the tick time of the ensemble. It is long enough for the leader to ping its followers roughly on time on a busy machine.
const tick = 500 * time.Millisecond

// ensemble has three servers, which can be connected through proxies.
type ensemble struct {
	*servers.Ensemble
	mu      sync.Mutex
	proxies map[[2]int]*proxy.Proxy // by the numbers of the two servers
}

// start starts the servers, and stops them after the test.
func (q *ensemble) start(tb testing.TB, route servers.Route) {
	tb.Helper()
	tb.Cleanup(func() {
		if q.Ensemble != nil {
			if err := q.Stop(); err != nil {
				tb.Error(err)
			}
		}
		for _, p := range q.proxies {
			p.Close()
		}
	})
	var err error
	q.Ensemble, err = servers.NewEnsemble(3, route, fmt.Sprintf("tickTime=%d", tick.Milliseconds()), longSessions)
	servers.Check(tb, err)
}

func (q *ensemble) route(from, to int, address string) string {
	q.mu.Lock()
	defer q.mu.Unlock()
	p := q.proxies[[2]int{from, to}]
	if p == nil {
		var err error
		if p, err = proxy.New(address); err != nil {
			return address // the test fails when it cuts this connection
		}
		q.proxies[[2]int{from, to}] = p
	}
	return p.Addr
}

// roles waits until there is a leader with two followers, and returns the numbers of the three servers.
func (q *ensemble) roles(tb testing.TB) (leader, follower, other int) {
	tb.Helper()
	drivertest.Eventually(tb, "there is a leader with two followers", func() bool {
		ctx, cancel := context.WithTimeout(tb.Context(), time.Second)
		defer cancel()
		var err error
		if leader, err = q.Leader(ctx); err != nil {
			return false
		}
		for _, s := range q.Servers {
			if _, err := s.FourLetters(ctx, "srvr"); err != nil {
				return false
			}
		}
		return true
	})
	return leader, leader%3 + 1, (leader+1)%3 + 1
}

func (q *ensemble) addr(member int) string { return q.Servers[member-1].Addr }

// cut interrupts the connection of a follower to its leader. They notice this only after syncLimit.
func (q *ensemble) cut(follower, leader int) { q.proxies[[2]int{follower, leader}].Stall() }

// heal restores the connection. Data that were sent meanwhile are lost.
func (q *ensemble) heal(follower, leader int) {
	p := q.proxies[[2]int{follower, leader}]
	p.Cut()
	p.Pass()
}

// renewedSession is a session that is renewed as long as it can be.
type renewedSession struct {
	id      string
	timeout time.Duration
	sent    actor.Instant // when the last answered write was sent
	granted time.Duration
}

func (s *renewedSession) deadline() actor.Instant { return s.sent.Add(s.granted) }

// sessionGroup is a group of sessions with different timeouts.
type sessionGroup struct {
	*store
	group    []*renewedSession
	renewed  atomic.Int64 // number of renewals
	alive    atomic.Int64 // number of sessions whose deadline has not passed
	stop     atomic.Bool
	renewing sync.WaitGroup
}

// ticks has the timeouts of the sessions, in ticks.
var ticks = []int{2, 3, 4, 6}

func startGroup(tb testing.TB, each int, options Options, addresses ...string) *sessionGroup {
	tb.Helper()
	c := &sessionGroup{store: openStore(tb, addresses, options)}
	for _, n := range ticks {
		for range each {
			c.group = append(c.group, &renewedSession{timeout: time.Duration(n) * tick})
		}
	}
	opened := parallel(len(c.group), func(i int) error { return c.openSession(c.group[i]) })
	if opened != nil {
		tb.Fatal(opened)
	}
	c.alive.Store(int64(len(c.group)))
	for _, s := range c.group {
		c.renewing.Go(func() {
			defer c.alive.Add(-1)
			c.keepRenewing(s)
		})
	}
	return c
}

// openSession opens a session. It repeats failed attempts, which can happen just after a fault.
func (c *sessionGroup) openSession(s *renewedSession) error {
	for {
		s.sent = c.clock.Now()
		grant, err := c.Open(c.Ctx, s.timeout, "test")
		if err == nil || c.Ctx.Err() != nil {
			s.id, s.granted = grant.Session, grant.Remaining
			return err
		}
	}
}

// random spreads the renewals and the faults over time.
var random = testseed.New("ensemble")

// keepRenewing renews as a client does: after each third of the grant, with a timeout of the same length, and until the deadline.
func (c *sessionGroup) keepRenewing(s *renewedSession) {
	for {
		pause := s.granted / 3
		time.Sleep(pause/2 + random.Duration(pause/2))
		if c.stop.Load() || c.clock.Now() >= s.deadline() {
			return
		}
		ctx, cancel := context.WithTimeout(c.Ctx, pause)
		sent := c.clock.Now()
		r, err := c.Renew(ctx, s.id, 0, false)
		cancel()
		if err == nil && c.clock.Now() < s.deadline() {
			s.sent, s.granted = sent, r.Remaining
			c.renewed.Add(1)
		}
	}
}

// end stops the renewals.
func (c *sessionGroup) end() {
	c.stop.Store(true)
	c.renewing.Wait()
}

// awaitExpiry polls the sessions of one server until all of the group have expired. It returns when each of them was first
// missing. The true times are slightly earlier, because the answers take time.
func (c *sessionGroup) awaitExpiry(tb testing.TB, from string) map[string]actor.Instant {
	tb.Helper()
	conn, _, err := zk.Connect([]string{from}, 20*time.Second, zk.WithLogger(discardLogger{}))
	if err != nil {
		tb.Fatal(err)
	}
	defer conn.Close()
	gone := make(map[string]actor.Instant)
	drivertest.Eventually(tb, "all sessions have expired", func() bool {
		ids, _, err := conn.Children(c.tree.sessions())
		now := c.clock.Now()
		if err != nil {
			return false
		}
		for _, s := range c.group {
			if _, known := gone[s.id]; !known && !slices.Contains(ids, s.id) {
				gone[s.id] = now
			}
		}
		return len(gone) == len(c.group)
	})
	return gone
}

// lifetimeStats has the results for one timeout.
type lifetimeStats struct {
	sessions int
	life     float64 // the shortest time from the last answered write to the expiry, in timeouts
	spare    float64 // the shortest time from the deadline to the expiry, in timeouts
}

type statsByTimeout map[time.Duration]*lifetimeStats

// checkExpiry checks that each session has expired at a server only after its deadline.
func (c *sessionGroup) checkExpiry(tb testing.TB, sum statsByTimeout, from string) {
	tb.Helper()
	gone := c.awaitExpiry(tb, from)
	c.end()
	for _, s := range c.group {
		end := gone[s.id]
		if end < s.deadline() {
			tb.Errorf("a session with the timeout %v expired %v before its deadline, %v after its last renewal was sent, which had granted %v",
				s.timeout, s.deadline().Sub(end), end.Sub(s.sent), s.granted)
		}
		t := sum[s.timeout]
		if t == nil {
			t = &lifetimeStats{life: 100, spare: 100}
			sum[s.timeout] = t
		}
		t.sessions++
		t.life = min(t.life, float64(end.Sub(s.sent))/float64(s.timeout))
		t.spare = min(t.spare, float64(end.Sub(s.deadline()))/float64(s.timeout))
	}
}

func (sum statsByTimeout) log(tb testing.TB) {
	tb.Helper()
	for _, n := range ticks {
		if t := sum[time.Duration(n)*tick]; t != nil {
			tb.Logf("timeout %d ticks: %d sessions, at least %.2f timeouts of life after an answered write was sent, %.2f after the deadline", n, t.sessions, t.life, t.spare)
		}
	}
}

// startRenewedGroup starts a group, and returns at a random time after some renewals. If the machine is so busy that many
// sessions expire, it starts another group.
func startRenewedGroup(tb testing.TB, options Options, addresses ...string) *sessionGroup {
	tb.Helper()
	for {
		c := startGroup(tb, 6, options, addresses...)
		enough := func() bool { return c.renewed.Load() > 3*int64(len(c.group)) }
		lost := func() bool { return c.alive.Load() < int64(len(c.group)/2) }
		drivertest.Eventually(tb, "the sessions are renewed, or many have expired", func() bool { return enough() || lost() })
		if !lost() {
			time.Sleep(random.Duration(tick))
			return c
		}
		c.end()
	}
}

// A session expires only after the deadline that its client computes, if the client's server loses its leader or is killed, also
// if the client has just moved to that server.
func TestExpiryAfterDeadline(t *testing.T) {
	t.Parallel()
	q := &ensemble{proxies: make(map[[2]int]*proxy.Proxy)}
	q.start(t, q.route)
	t.Run("ReadOnLaggingFollower", func(t *testing.T) { readOnLaggingFollower(t, q) })
	t.Run("FollowerCutOff", func(t *testing.T) {
		sum := make(statsByTimeout)
		for range 2 {
			leader, follower, _ := q.roles(t)
			c := startRenewedGroup(t, Options{Namespace: newNamespace()}, q.addr(follower))
			q.cut(follower, leader)
			c.checkExpiry(t, sum, q.addr(leader))
			q.heal(follower, leader)
		}
		sum.log(t)
	})
	t.Run("ClientMoved", func(t *testing.T) {
		sum := make(statsByTimeout)
		leader, follower, other := q.roles(t)
		var target atomic.Value
		target.Store(q.addr(other))
		dial := func(ctx context.Context, network, _ string) (net.Conn, error) {
			return (&net.Dialer{}).DialContext(ctx, network, target.Load().(string))
		}
		c := startRenewedGroup(t, Options{Namespace: newNamespace(), Dial: dial}, "moving.invalid")
		target.Store(q.addr(follower))
		c.Store.mu.Lock()
		for _, sess := range c.sessions {
			if conn, err := sess.client.waitConn(c.Ctx); err == nil {
				conn.Close()
			}
		}
		c.Store.mu.Unlock()
		time.Sleep(random.Duration(2 * tick)) // some sessions renew over the new connection before the fault
		q.cut(follower, leader)
		c.checkExpiry(t, sum, q.addr(leader))
		q.heal(follower, leader)
		sum.log(t)
	})
	t.Run("FollowerKilled", func(t *testing.T) {
		sum := make(statsByTimeout)
		leader, follower, _ := q.roles(t)
		c := startRenewedGroup(t, Options{Namespace: newNamespace()}, q.addr(follower))
		q.Servers[follower-1].Kill()
		c.checkExpiry(t, sum, q.addr(leader))
		if err := q.Servers[follower-1].Start(t.Context()); err != nil {
			t.Fatal(err)
		}
		sum.log(t)
	})
}

// leaderKilled does the same with a killed leader. The next leader gives each session its full timeout again.
func leaderKilled(t *testing.T, q *ensemble) {
	sum := make(statsByTimeout)
	leader, follower, _ := q.roles(t)
	c := startRenewedGroup(t, Options{Namespace: newNamespace()}, q.addr(follower))
	q.Servers[leader-1].Kill()
	c.end()
	c.Store.mu.Lock()
	for _, sess := range c.sessions { // otherwise the library would keep them alive
		sess.client.end(ErrClosed)
	}
	c.Store.mu.Unlock()
	c.checkExpiry(t, sum, q.addr(follower))
	if err := q.Servers[leader-1].Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	sum.log(t)
}

// Each store is connected to another server than the previous one.
func TestThreeServers(t *testing.T) {
	t.Parallel()
	q := &ensemble{}
	q.start(t, nil)
	t.Run("Conformance", func(t *testing.T) { runConformance(t, time.Second, q.Addrs(), "") })
	t.Run("LeaderKilled", func(t *testing.T) { leaderKilled(t, q) })
}
