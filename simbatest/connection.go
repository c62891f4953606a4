package simbatest

import (
	"fmt"
	"reflect"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/sim"
)

// connection is the store as one process sees it. It passes messages on between the client and the
// store's actor, which runs on the cluster's clock, and drops them while the process has a fault.
type connection struct {
	process *Process
	store   actor.Ref
}

// Behavior implements [simba.Store].
func (c connection) Behavior() actor.Behavior { return c }

// Receive implements [actor.Behavior].
func (c connection) Receive(_ actor.Context, msg actor.Message) {
	p := c.process
	switch msg.(type) {
	case actor.Started:
	case actor.Stopping:
		p.transmit(func() { p.cluster.disconnect(c.store) })
	default:
		if p.passes(msg, false) {
			p.transmit(func() { c.store.Tell(p.withReturnPath(msg)) })
		}
	}
}

// withReturnPath returns a copy of a request whose answers pass the faults of the process.
func (p *Process) withReturnPath(request actor.Message) actor.Message {
	original := reflect.ValueOf(request).Elem()
	copied := reflect.New(original.Type())
	copied.Elem().Set(original)
	replyTo := copied.Elem().FieldByName("ReplyTo").Addr().Interface().(*actor.Ref)
	*replyTo = returnPath{*replyTo, p}
	if r, ok := request.(*backend.NoteRequest); ok && p.trial != nil && job.IsCheckpoint(r.Note.Text) {
		*replyTo = checkpointPath{*replyTo, p, r}
	}
	return copied.Interface()
}

// returnPath is the address at which the store reaches an actor of a process.
type returnPath struct {
	actor.Ref
	process *Process
}

// Tell implements [actor.Ref].
func (r returnPath) Tell(msg actor.Message) {
	if r.process.passes(msg, true) {
		r.process.transmit(func() { r.Ref.Tell(msg) })
	}
}

// checkpointPath is the return path of a request that saves a checkpoint. It adds the save to the story.
type checkpointPath struct {
	actor.Ref
	process *Process
	request *backend.NoteRequest
}

// Tell implements [actor.Ref].
func (c checkpointPath) Tell(msg actor.Message) {
	if a, ok := msg.(*backend.NoteAnswer); ok && a.Held && a.Note == c.request.Note {
		value, _ := job.ParseCheckpoint(a.Note.Text)
		text := fmt.Sprintf("saves the checkpoint %.40q of %q", value, c.request.Lease.Name)
		t := c.process.trial
		c.process.node.submit(submission{source: fromNetwork, event: &event{run: func() {
			t.record(t.instanceOf(c.process), sim.Entry{Kind: sim.KindWrite, Name: "checkpoints", State: "accepted", Text: text})
		}}})
	}
	c.Ref.Tell(msg)
}

// transmit calls arrive when a message has crossed the network, which takes time only in [Check].
func (p *Process) transmit(arrive func()) {
	if p.node == nil {
		arrive()
		return
	}
	p.node.submit(submission{source: fromNetwork, delay: p.node.latency, event: &event{run: arrive}})
}

// passes reports whether msg reaches its receiver.
func (p *Process) passes(msg actor.Message, fromStore bool) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch m := msg.(type) {
	case *backend.OpenRequest:
		p.session, p.lease = m.ReplyTo, m.Lease
	case *backend.AcquireRequest, *backend.Granted:
		if p.cluster.ended.Load() {
			return false
		}
	case *backend.WatchRequest, *backend.Freed:
		return true // a driver restores its subscriptions, and reports the names that it may have missed
	}
	c := p.condition
	return !c.disconnected && !c.paused && !c.crashed && !(fromStore && c.losesAnswers)
}

// TokensAreTimes implements [backend.TokenClock].
func (c connection) TokensAreTimes() bool {
	clock, ok := c.process.cluster.store.(backend.TokenClock)
	return ok && clock.TokensAreTimes()
}
