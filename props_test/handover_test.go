package props_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/election"
	"github.com/simba-go/simba/session"
	"github.com/simba-go/simba/sim"
	"github.com/simba-go/simba/term"
)

// TestHandover lets a leader hand its name over to a second process, and checks that
//
//  1. a task starts only after the former one has returned, or its term has run out;
//  2. a term is revoked before its release;
//  3. a task that ignores its context delays the handover by at most the time that its term had left;
//  4. each OnElected is followed by exactly one OnRevoked.
//
// The actors are those of production. The simulator supplies the clocks, the network and the store.
func TestHandover(t *testing.T) {
	const lease, latency = 15 * time.Second, 10 * time.Millisecond
	rapid.Check(t, func(t *rapid.T) {
		upTo := func(most time.Duration, label string) time.Duration {
			const step = 100 * time.Millisecond
			return step * time.Duration(rapid.IntRange(1, int(most/step)).Draw(t, label))
		}
		before := upTo(lease, "time before the handover")
		task := sim.TaskRun{
			Duration:      upTo(4*lease, "duration of the task"),
			IgnoresCancel: rapid.Bool().Draw(t, "the task ignores its context"),
			Cleanup:       upTo(lease, "time to obey it"),
		}
		fault := rapid.SampledFrom([]string{"none", "lost messages", "cut", "freeze"}).Draw(t, "fault")

		c := sim.NewCluster(sim.Random(rapid.Uint64().Draw(t, "seed")), session.Defaults(lease))
		c.Net.Faults.Delay = sim.Constant(latency)
		w := newWitness(c, task)
		a, b := c.NewClient("a", 0, 1), c.NewClient("b", time.Hour, 1)
		leader := a.Elect("job", w.code())
		if !c.RunUntil(lease, c.LeaderIs("job", a)) {
			t.Fatalf("a is not elected: %v", c.Err())
		}
		b.Elect("job", w.code())
		c.RunFor(before)

		first := leader.Term()
		left := first.Remaining()
		if rapid.Bool().Draw(t, "Stop, and not StepDown") {
			leader.Stop()
		} else {
			leader.StepDown(lease)
		}
		c.In(upTo(lease, "time before the fault"), func() {
			switch fault {
			case "lost messages":
				c.Net.Faults.LoseOneIn = 3
			case "cut":
				c.Net.Cut(a.Node, c.Store)
			case "freeze":
				a.Pause()
			}
		})
		c.RunFor(left - time.Nanosecond)
		w.expect(!w.running[first] || first.Valid(), "1: the term has ended early, while its task still runs")
		c.RunFor(10 * latency) // the release and the next grant are a few messages
		w.expect(!first.Valid(), "3: the term has outlasted the %v that it had left", left)
		w.expect(fault != "none" || c.Leader("job") == b, "3: b does not lead after %v", left)

		c.RunFor(2 * lease)
		c.Net.ClearFaults()
		c.Net.Heal(a.Node, c.Store)
		a.Resume()
		a.Close()
		b.Close()
		c.RunFor(6 * lease)
		for _, won := range w.terms {
			calls := w.callbacks[won]
			w.expect(slices.Equal(calls, []string{"OnElected", "OnRevoked"}), "4: a term has had the callbacks %v", calls)
		}
		if err := c.Err(); err != nil { // also if one of the simulator's own invariants is violated
			t.Fatal(err)
		}
	})
}

// witness is the user's code in both processes. It also sees all messages.
type witness struct {
	cluster   *sim.Cluster
	task      sim.TaskRun
	terms     []*term.Term
	running   map[*term.Term]bool
	callbacks map[*term.Term][]string
}

func newWitness(c *sim.Cluster, task sim.TaskRun) *witness {
	w := &witness{cluster: c, task: task, running: map[*term.Term]bool{}, callbacks: map[*term.Term][]string{}}
	c.Monitor.Tolerate(sim.HandoverInOrder, sim.EndBeforeRelease, sim.PairedCallbacks) // this test checks them
	c.OnSend(func(_, _ actor.Ref, msg actor.Message) {
		switch m := msg.(type) {
		case election.TaskExited:
			w.running[m.Term] = false
		case *backend.ReleaseRequest:
			for _, t := range w.terms {
				released := slices.Contains(m.Leases, backend.Lease{Name: t.Name(), Token: t.Token()})
				w.expect(!released || t.Reason() != term.None, "2: a term is released before it is revoked")
			}
		}
	})
	return w
}

func (w *witness) code() sim.UserCode { return sim.UserCode{Callback: w.callback, Task: w.startTask} }

func (w *witness) callback(t *term.Term, reason term.Reason) sim.CallbackRun {
	name := "OnRevoked"
	if reason == term.None {
		name = "OnElected"
		w.terms = append(w.terms, t)
	}
	w.callbacks[t] = append(w.callbacks[t], name)
	return sim.CallbackRun{}
}

func (w *witness) startTask(t *term.Term) sim.TaskRun {
	for _, former := range w.terms {
		w.expect(!w.running[former] || !former.Valid(), "1: a task starts beside that of a valid term")
	}
	w.running[t] = true
	return w.task
}

// expect stops the simulation unless a property holds.
func (w *witness) expect(holds bool, format string, args ...any) {
	if !holds {
		w.cluster.Fail(fmt.Errorf("property "+format, args...))
	}
}
