package sim_test

import (
	"errors"
	"fmt"
	"reflect"
	"testing"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/election"
	"github.com/simba-go/simba/internal/group"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/schedule"
	"github.com/simba-go/simba/lock"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/session"
	"github.com/simba-go/simba/sim"
	"github.com/simba-go/simba/term"
)

// TestContractsNoticeOmissions hides one type of output of an actor from its contract.
func TestContractsNoticeOmissions(t *testing.T) {
	for _, test := range []struct {
		actor  string
		hidden any
		want   sim.Invariant
	}{
		{"session", nil, sim.Invariant{}},
		{"session", time.Second, sim.RenewsInTime},
		{"session", observe.SessionOpened{}, sim.TrueSnapshots},
		{"session", observe.SessionSuspended{}, sim.TrueSnapshots},
		{"session", session.Done{}, sim.NoNeedlessWait},
		{"session", session.NotWon{}, sim.TrueResults},
		{"session", &backend.AcquireRequest{}, sim.NoNeedlessWait},
		{"session", &backend.WatchRequest{}, sim.NoNeedlessWait},
		{"election", time.Second, sim.FollowsPolicy},
		{"election", session.Contend{}, sim.NoNeedlessWait},
		{"election", election.StartTask{}, sim.FollowsPolicy},
		{"election", election.CancelTask{}, sim.HandoverInOrder},
		{"election", observe.TaskEnded{}, sim.EventsTellHistory},
		{"lock", lock.Acquired{}, sim.TrueAnswers},
		{"lock", &lock.HeldError{}, sim.TrueAnswers},
		{"lock", session.Leave{}, sim.TrueAnswers},
		{"schedule", observe.RunStarted{}, sim.TrueSnapshots},
		{"schedule", &backend.NoteRequest{}, sim.TickRunsOnce},
		{"schedule", time.Second, sim.PauseAfterFailure},
		{"group", group.Seated{}, sim.OrderlyMember},
		{"group", session.Watch{}, sim.NoNeedlessWait},
		{"group", session.Unwatch{}, sim.OrderlyMember},
	} {
		t.Run(fmt.Sprintf("%s without %T", test.actor, test.hidden), func(t *testing.T) {
			c := sim.NewCluster(sim.NoFaults(), session.Defaults(3*time.Second))
			c.Hide(test.actor, func(v any) bool { return reflect.TypeOf(v) == reflect.TypeOf(test.hidden) })
			useAllActors(t, c)
			var got sim.Invariant
			if v, ok := errors.AsType[*sim.Violation](c.Err()); ok {
				got = v.Invariant
			}
			if got != test.want {
				t.Errorf("got the error %v, want invariant %d %q", c.Err(), test.want.Number, test.want.Name)
			}
		})
	}
}

// errorList is an error that cannot be compared with ==.
type errorList []error

func (errorList) Error() string { return "several errors" }

// useAllActors lets two clients use each kind of actor, before and after an outage of the store.
func useAllActors(t *testing.T, c *sim.Cluster) {
	plan, err := schedule.NewPlan("report", schedule.Rate(500*time.Millisecond), schedule.Options{Durable: true})
	if err != nil {
		t.Fatal(err)
	}
	shortRun := func(*term.Term) sim.TaskRun { return sim.TaskRun{Duration: time.Millisecond, Err: errorList{}} }
	for _, name := range []string{"a", "b"} {
		cl := c.NewClient(name, 0, 1)
		cl.Elect("job", sim.UserCode{Task: shortRun, AfterFailure: election.PolicyRestart})
		cl.Elect("report", sim.UserCode{Task: shortRun, Plan: plan})
		cl.Share("orders", 2, func(string) sim.UserCode { return sim.UserCode{Task: sim.RunUntilCancelled} })
		cl.Lock(true, "x")
	}
	c.RunFor(time.Second)
	c.Net.DropNext(c.Clients[0].Node, c.Store, func(msg actor.Message) bool { // an outage stops the run record first
		r, ok := msg.(*backend.NoteRequest)
		return ok && r.Lease.Name == "report"
	})
	c.RunFor(4 * time.Second)
	c.StopStore()
	c.RunFor(5 * time.Second)
	c.StartStore()
	c.RunFor(10 * time.Second)
	c.RunUntil(time.Minute, c.Clients[0].Close().Done)
}

// A schedule that locks its record again first reads its own name, to learn whether it still leads.
// That call belongs to the record, so the pause after its failure continues the record's back-off.
func TestContractFollowsTheBackoffOfARecord(t *testing.T) {
	c := sim.NewCluster(sim.NoFaults(), session.Defaults(3*time.Second))
	cl := c.NewClient("a", 0, 1)
	runs := 0
	cl.Elect("x", sim.UserCode{
		Plan: newPlan(t, schedule.Rate(time.Second), schedule.Options{Durable: true}),
		Task: func(*term.Term) sim.TaskRun { runs++; return sim.TaskRun{Duration: time.Millisecond} },
	})
	dropCallFor := func(name string) {
		t.Helper()
		dropped := false
		c.Net.DropNext(cl.Node, c.Store, func(msg actor.Message) bool {
			r, ok := msg.(*backend.NoteRequest)
			dropped = ok && r.Lease.Name == name
			return dropped
		})
		if !c.RunUntil(5*time.Second, func() bool { return dropped }) {
			t.Fatalf("no call for the note of %q: %v", name, c.Err())
		}
	}
	c.RunFor(2500 * time.Millisecond)
	dropCallFor(job.RunsName("x"))
	c.RemoveLease(job.RunsName("x"))
	dropCallFor("x")
	before := runs
	if c.RunFor(5 * time.Second); c.Err() != nil || runs == before {
		t.Errorf("%d further runs, and the error %v; want some, and no error", runs-before, c.Err())
	}
}
