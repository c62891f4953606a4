package sim

import (
	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/lock"
	"github.com/simba-go/simba/term"
)

// Lock is a lock of a client, for one name or for several names together.
type Lock struct {
	// Acquired gets the answer of the lock: a [lock.Acquired], or an error.
	Acquired *Reply

	names []string
	ref   actor.Ref
}

// Lock makes the client acquire all names together. If once is set, the lock tries only
// once, otherwise until it succeeds or is released.
func (c *Client) Lock(once bool, names ...string) *Lock {
	l := &Lock{Acquired: &Reply{}, names: names}
	l.ref = c.Spawn("lock "+names[0], lock.New(lock.Config{Names: names, Session: c.Session, Sink: c.sink}))
	withContracts(l.ref, &lockContract{names: names})
	c.cluster.Monitor.nodeRecord(c.Node).actorRecord(l.ref).lock = true
	ask(l.ref, lock.Acquire{Once: once}, func(answer actor.Message) {
		if _, held := answer.(*lock.HeldError); held {
			c.cluster.Monitor.Occurred[LockHeld]++
		}
		l.Acquired.Tell(answer)
	})
	return l
}

// Names returns the names of the lock.
func (l *Lock) Names() []string { return l.names }

// Terms returns the terms that the lock holds, or nil.
func (l *Lock) Terms() []*term.Term {
	a, _ := l.Acquired.Answer.(lock.Acquired)
	return a.Terms
}

// Release releases what the lock holds, or stops its attempts.
func (l *Lock) Release() *Reply { return ask(l.ref, lock.Release{}, nil) }

// Abandon does the same, like a caller whose context has ended: the reply arrives at once.
func (l *Lock) Abandon() *Reply { return ask(l.ref, lock.Abandon{}, nil) }
