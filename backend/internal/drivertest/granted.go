package drivertest

import (
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
)

// inbox is an [actor.Ref] that keeps its messages.
type inbox chan actor.Message

// String implements [actor.Ref].
func (inbox) String() string { return "inbox" }

// Tell implements [actor.Ref].
func (in inbox) Tell(msg actor.Message) { in <- msg }

// WantGrantedLease checks that a lease from a queue arrives with its token, so that the client
// needs no further attempt.
func (c *Client) WantGrantedLease() {
	c.TB.Helper()
	owner, waiting := c.OpenSession(time.Hour), c.OpenSession(time.Hour)
	token := c.MustAcquire(owner, "name")
	c.MustQueue(waiting, "name")
	messages, system := make(inbox, 100), actor.NewSystem()
	defer system.Shutdown(c.Ctx)
	store := system.Spawn("store", c.Driver.(backend.Store).Behavior())
	store.Tell(&backend.WatchRequest{ReplyTo: messages, Session: waiting, Add: []string{"name", "free"}})
	next := func() actor.Message {
		Eventually(c.TB, "a message arrives", func() bool { return len(messages) > 0 })
		return <-messages
	}
	next() // the name "free" shows that the watch has read both

	time.Sleep(time.Millisecond) // in virtual time, this waits until the watch is idle
	c.MustRelease(owner, "name", token)
	got := next()
	want := backend.Granted{Session: waiting, Lease: backend.Lease{Name: "name", Token: c.Holder("name").Token}}
	if granted, ok := got.(*backend.Granted); !ok || *granted != want {
		c.TB.Errorf("got the message %T %+v, want %+v", got, got, want)
	}
}
