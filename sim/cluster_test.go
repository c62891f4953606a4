package sim_test

import (
	"testing"
	"time"

	"github.com/simba-go/simba/election"
	"github.com/simba-go/simba/session"
	"github.com/simba-go/simba/sim"
	"github.com/simba-go/simba/term"
)

var params = session.Defaults(15 * time.Second)

// newElectionCluster returns a cluster with clients that all contend for "job".
func newElectionCluster(t *testing.T, code sim.UserCode, names ...string) (*sim.Cluster, []*sim.Client) {
	t.Helper()
	c := sim.NewCluster(sim.Random(1), params)
	for _, name := range names {
		cl := c.NewClient(name, 0, 1)
		cl.Elect("job", code)
		if !c.RunUntil(time.Second, cl.Live) {
			t.Fatalf("%s has no session: %v", name, c.Err())
		}
	}
	t.Cleanup(func() {
		if err := c.Err(); err != nil {
			t.Error(err)
		}
	})
	return c, c.Clients
}

// within fails the test unless cond becomes true within limit. It returns the time that
// this took.
func within(t *testing.T, c *sim.Cluster, limit time.Duration, what string, cond func() bool) time.Duration {
	t.Helper()
	from := c.Now()
	if !c.RunUntil(limit, cond) {
		t.Fatalf("not true after %v: %s (%v)", limit, what, c.Err())
	}
	return c.Now().Sub(from)
}

func TestElect(t *testing.T) {
	c, cls := newElectionCluster(t, sim.UserCode{Callback: sim.InstantCallback, Task: sim.RunUntilCancelled}, "a", "b", "c")
	within(t, c, time.Second, "the first client leads", c.LeaderIs("job", cls[0]))
	c.RunFor(time.Hour)
	if c.Leader("job") != cls[0] {
		t.Errorf("after an hour without faults %v leads, want %v", c.Leader("job"), cls[0])
	}
	if got := c.Monitor.Occurred[sim.TermBegun]; got != 1 {
		t.Errorf("%d terms in an hour without faults, want 1", got)
	}
}

func TestFailOver(t *testing.T) {
	c, cls := newElectionCluster(t, sim.UserCode{Task: sim.RunUntilCancelled}, "a", "b")
	within(t, c, time.Second, "a leads", c.LeaderIs("job", cls[0]))
	token := cls[0].Elections["job"].Term().Token()
	cls[0].Crash()
	took := within(t, c, params.Lease+c.AttemptPeriod(), "b leads", c.LeaderIs("job", cls[1]))
	if took < params.Lease/2 {
		t.Errorf("b leads %v after the crash of a, before the lease of a can have expired", took)
	}
	if next := cls[1].Elections["job"].Term().Token(); next <= token {
		t.Errorf("the token goes from %d to %d, want a larger one", token, next)
	}
}

func TestHandOver(t *testing.T) {
	c, cls := newElectionCluster(t, taskCode(sim.TaskRun{Cleanup: time.Second}), "a", "b")
	within(t, c, time.Second, "a leads", c.LeaderIs("job", cls[0]))
	c.RunFor(0) // until the task has started
	stopped := cls[0].Elections["job"].Stop()
	c.RunFor(999 * time.Millisecond)
	if c.Leader("job") != cls[0] {
		t.Fatalf("%v leads while the task of a has not returned", c.Leader("job"))
	}
	// The store notifies b, so b does not wait for its next attempt.
	within(t, c, time.Millisecond, "b leads", c.LeaderIs("job", cls[1]))
	if !stopped.Done() {
		t.Error("Stop has not returned")
	}
}

func TestStepDown(t *testing.T) {
	c, cls := newElectionCluster(t, sim.UserCode{Callback: sim.InstantCallback}, "a", "b")
	within(t, c, time.Second, "a leads", c.LeaderIs("job", cls[0]))
	cls[0].Elections["job"].StepDown(time.Minute)
	within(t, c, time.Millisecond, "b leads", c.LeaderIs("job", cls[1]))
	cls[1].Crash()
	c.RunFor(time.Minute - time.Second)
	if c.Leader("job") != nil {
		t.Fatal("a leads during its cooldown")
	}
	within(t, c, time.Second, "a leads again", c.LeaderIs("job", cls[0]))
}

func TestPausePastTheLease(t *testing.T) {
	c, cls := newElectionCluster(t, sim.UserCode{Callback: sim.InstantCallback, Task: sim.RunUntilCancelled}, "a", "b")
	within(t, c, time.Second, "a leads", c.LeaderIs("job", cls[0]))
	old := cls[0].Elections["job"].Term()
	cls[0].Pause()
	within(t, c, params.Lease+c.AttemptPeriod(), "b leads", c.LeaderIs("job", cls[1]))
	// No code of a has run since, and the first call of Valid must be right.
	if old.Valid() || old.Reason() != term.None {
		t.Errorf("after the pause a's term is valid: %v, its reason %v", old.Valid(), old.Reason())
	}
	cls[0].Resume()
	within(t, c, time.Second, "a notices", func() bool { return old.Reason() == term.DeadlinePassed })
	c.RunFor(time.Minute)
	if got := cls[0].Elections["job"].Status(); got != election.Candidate {
		t.Errorf("a is %v, want %v", got, election.Candidate)
	}
}

func TestCutAndHeal(t *testing.T) {
	c, cls := newElectionCluster(t, sim.UserCode{Callback: sim.InstantCallback, Task: sim.RunUntilCancelled}, "a", "b")
	within(t, c, time.Second, "a leads", c.LeaderIs("job", cls[0]))
	old := cls[0].Elections["job"].Term()
	c.Net.Cut(cls[0].Node, c.Store)
	gone := within(t, c, params.Lease, "a's term ends", func() bool { return !old.Valid() })
	if least := params.ClockBound().LocalValidity(params.Lease) - params.RenewInterval; gone < least {
		t.Errorf("a's term ends %v after the cut, want at least %v", gone, least)
	}
	within(t, c, params.Lease+c.AttemptPeriod()-gone, "b leads", c.LeaderIs("job", cls[1]))
	c.Net.Heal(cls[0].Node, c.Store)
	within(t, c, params.Lease, "a has a session again", cls[0].Live)
	cls[1].Close()
	within(t, c, time.Millisecond, "a leads again", c.LeaderIs("job", cls[0]))
}

func TestStoreRestart(t *testing.T) {
	c, cls := newElectionCluster(t, sim.UserCode{Callback: sim.InstantCallback}, "a", "b")
	within(t, c, time.Second, "a leads", c.LeaderIs("job", cls[0]))
	c.Store.Crash()
	c.RunFor(params.RenewInterval + time.Second)
	if v := cls[0].Snapshot(); c.Leader("job") != cls[0] {
		t.Fatalf("a has lost its term after one failed renewal: %+v", v)
	}
	c.StartStore()
	c.RunFor(params.Lease)
	if c.Leader("job") != cls[0] || c.Monitor.Occurred[sim.TermBegun] != 1 {
		t.Error("a has lost its term after a short outage of the store")
	}
	if c.Monitor.Occurred[sim.RenewalUnknown] == 0 || c.Monitor.Occurred[sim.SuspendedAndRecovered] == 0 {
		t.Errorf("%d renewals failed, and the session resumed %d times", c.Monitor.Occurred[sim.RenewalUnknown], c.Monitor.Occurred[sim.SuspendedAndRecovered])
	}
}

func TestClose(t *testing.T) {
	c, cls := newElectionCluster(t, sim.UserCode{Callback: sim.InstantCallback, Task: sim.RunUntilCancelled}, "a", "b")
	within(t, c, time.Second, "a leads", c.LeaderIs("job", cls[0]))
	closed := cls[0].Close()
	within(t, c, time.Millisecond, "b leads", c.LeaderIs("job", cls[1]))
	within(t, c, time.Millisecond, "a is closed", closed.Done)
	if v := cls[0].Snapshot(); v.State != session.Closed || v.Session != "" || v.Leases != 0 {
		t.Errorf("the snapshot of a closed session is %+v", v)
	}
}

func TestLockSet(t *testing.T) {
	c := sim.NewCluster(sim.Random(1), params)
	a, b := c.NewClient("a", 0, 1), c.NewClient("b", 0, 1)
	both := a.Lock(false, "x", "y")
	within(t, c, time.Second, "a has both", both.Acquired.Done)
	one := b.Lock(false, "y", "z")
	c.RunFor(time.Minute)
	if one.Acquired.Done() {
		t.Fatalf("b got %v while a holds y", one.Acquired.Answer)
	}
	both.Release()
	within(t, c, time.Second, "b has both", func() bool { return len(one.Terms()) == 2 })
	if err := c.Err(); err != nil {
		t.Error(err)
	}
}
