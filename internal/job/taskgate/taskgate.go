// Package taskgate holds back the task of an election until a condition admits it. There are three
// conditions: a partition needs a seat in its group (group.Gate), a job must not be paused
// (operator.Gate), and a task that keeps killing its process must wait (crashloop.Gate).
package taskgate

import (
	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/election"
	"github.com/simba-go/simba/term"
)

// Condition decides when a task may start.
type Condition interface {
	// Admits reports whether the task of t may start now. It changes nothing.
	Admits(t *term.Term) bool
	// Starting is called immediately before the host receives the task of t.
	Starting(ctx actor.Context, t *term.Term)
}

// Gate is the host in an election's configuration, in front of the real Host. It is a part of the
// election's actor, which calls [Gate.Admit] at the end of each step.
//
// Invariant: each [election.StartTask] either reaches Host, or is answered with an
// [election.TaskExited] because the election has cancelled it first.
type Gate struct {
	Host actor.Ref // receives all that the gate does not hold back

	waiting   *election.StartTask // nil if no task waits
	cancelled bool                // the election has asked the last task to end
}

// String implements [actor.Ref].
func (g *Gate) String() string { return g.Host.String() }

// Tell receives the election's requests to its host, during a step of the election.
func (g *Gate) Tell(msg actor.Message) {
	switch m := msg.(type) {
	case election.StartTask:
		g.waiting, g.cancelled = &m, false
		return
	case election.CancelTask, election.DrainTask:
		g.cancelled = true
		if g.waiting != nil {
			return // a task that still waits has nothing to finish
		}
	}
	g.Host.Tell(msg)
}

// Cancelled reports whether the election has asked its last task to end.
func (g *Gate) Cancelled() bool { return g.cancelled }

// Admit starts the task that waits if c admits it, or reports its end if it was cancelled.
func (g *Gate) Admit(ctx actor.Context, c Condition) {
	switch task := g.waiting; {
	case task == nil:
	case g.cancelled:
		g.waiting = nil
		ctx.Send(task.ReplyTo, election.TaskExited{Term: task.Term, Late: !task.Term.Valid()})
	case c.Admits(task.Term):
		g.waiting = nil
		c.Starting(ctx, task.Term)
		g.Host.Tell(*task)
	}
}
