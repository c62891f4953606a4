package sim

import (
	"fmt"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/memory"
	"github.com/simba-go/simba/session"
)

// Cluster is a world with a store, clients, and two protected resources to which tasks
// write: one checks fencing tokens, the other does not. All clients have the same Params. A
// Monitor checks the invariants.
type Cluster struct {
	*World
	Net         *Net // the network between all machines
	Params      session.Params
	Model       *memory.Model // the store's data, which survive a crash of the store
	StoreFaults StoreFaults   // the faults while the store runs
	MaxLease    time.Duration // limits the leases of the sessions that begin from now on; zero means no limit
	Store       *Node         // the store's process
	// Withholds makes a store that has lost all data, or is used for the first time, grant no lease for the duration of a lease, as
	// the drivers for Redis, etcd, ZooKeeper and stores with compare-and-swap do.
	Withholds bool
	// CostlyReads tells semaphores to read few slots. Set it before the first permit.
	CostlyReads bool
	// StalledReturns is the number of calls that limiters have given back with a request that has
	// stalled. Each excuses one call beyond the rate; the check then subtracts it.
	StalledReturns int64
	Monitor        *Monitor
	Clients        []*Client // in the order of their creation

	tokenLead         time.Duration                    // how far new tokens are ahead of the store's clock; see StoreWallClock
	lostData          bool                             // the store has lost data
	setBack           time.Duration                    // by how much the store's wall clock was set back before that
	withheldUntil     actor.Instant                    // by the store's clock; until then it grants no lease; 0 if it grants leases
	custom            *customStore                     // nil with the reference store
	returns           map[*backend.Count]actor.Instant // when each request that gives turns back was sent, by its first count
	storeAddress      address
	resource          *Node     // the machine of the two protected resources
	checkedResource   actor.Ref // checks fencing tokens
	uncheckedResource actor.Ref // accepts every write
}

// NewCluster returns a cluster without clients and without faults. The store's clock reads
// the true time.
func NewCluster(c Chooser, p session.Params) *Cluster {
	if err := p.Validate(); err != nil {
		panic(err)
	}
	w := NewWorld(c)
	w.Urgent = session.Urgent
	cl := &Cluster{World: w, Net: w.NewNet(), Params: p, Store: w.NewNode("store", 0, 1), resource: w.NewNode("resource", 0, 1)}
	cl.Model = memory.NewModel(memory.Config{Wall: cl.StoreWallClock})
	cl.Monitor, cl.returns = newMonitor(cl), make(map[*backend.Count]actor.Instant)
	cl.checkedResource, cl.uncheckedResource = cl.newResource("guarded", true), cl.newResource("unguarded", false)
	cl.StartStore()
	return cl
}

func (c *Cluster) newResource(name string, checksTokens bool) actor.Ref {
	return c.resource.Spawn(name, &resource{checksTokens: checksTokens, highest: make(map[string]uint64), onWrite: func(w Write, accepted bool) {
		c.Monitor.onWrite(w, checksTokens, accepted)
	}})
}

// StartStore starts the store on its machine after a crash, with the data of Model.
func (c *Cluster) StartStore() {
	c.logFault(c.Store.name, "started", "the store starts")
	if c.custom != nil {
		c.custom.down = false
		return
	}
	c.storeAddress.Bind(c.Store.Spawn("server", &faultyStore{store: memory.NewActor(c.Model), cluster: c}))
}

// ConfigureStore replaces the store by an empty one. Call it before the first client
// starts. A configuration without [Cluster.StoreWallClock] is only for simulations in which
// the store never loses its data.
func (c *Cluster) ConfigureStore(config memory.Config) {
	c.Model = memory.NewModel(config)
	c.RestartStore()
}

// StoreWallClock returns the store's wall clock in microseconds. The first token of a name
// is taken from it. A loss of data adds a millisecond, and the time by which the clock is ever
// set back, because tokens grow after a loss only if the clock is right.
func (c *Cluster) StoreWallClock(now actor.Instant) uint64 {
	return uint64(max(now.Add(c.tokenLead), 0)) / uint64(time.Microsecond)
}

// keepTokensGrowing is called when the store has lost data.
func (c *Cluster) keepTokensGrowing() {
	c.tokenLead += time.Millisecond + c.setBack
	c.lostData, c.setBack = true, 0
}

// Leader returns the client that has a valid term of name, or nil.
func (c *Cluster) Leader(name string) *Client {
	for _, cl := range c.Clients {
		if e := cl.Elections[name]; e != nil && e.Leads() {
			return cl
		}
	}
	return nil
}

// HasLeader returns a condition for [World.RunUntil]: a client has a valid term of name.
func (c *Cluster) HasLeader(name string) func() bool {
	return func() bool { return c.Leader(name) != nil }
}

// LeaderIs returns a condition for [World.RunUntil]: the client has a valid term of name.
func (c *Cluster) LeaderIs(name string, client *Client) func() bool {
	return func() bool { return c.Leader(name) == client }
}

// AttemptPeriod is the longest time between two attempts of a candidate.
func (c *Cluster) AttemptPeriod() time.Duration {
	return c.Params.RenewInterval/2 + c.Params.RetryJitter
}

// Reply receives the answer to a request that a test or a scenario sends to an actor.
type Reply struct {
	Answer actor.Message // nil until the answer arrives
	then   func(answer actor.Message)
}

// Tell stores the answer, and ignores a second one.
func (r *Reply) Tell(answer actor.Message) {
	if r.Answer != nil {
		return
	}
	r.Answer = answer
	if r.then != nil {
		r.then(answer)
	}
}

// Then calls f when the answer arrives. It must not have arrived yet.
func (r *Reply) Then(f func(answer actor.Message)) { r.then = f }

// String implements [actor.Ref].
func (r *Reply) String() string { return "reply" }

// Done reports whether the answer has arrived. It is a condition for [World.RunUntil].
func (r *Reply) Done() bool { return r.Answer != nil }

// Err returns the answer if it is an error, otherwise nil.
func (r *Reply) Err() error {
	switch a := r.Answer.(type) {
	case error:
		return a
	case actor.Unanswered:
		return fmt.Errorf("sim: actor %s had ended before the request", a.To)
	}
	return nil
}

// ask sends a request to an actor. It calls then with the answer, unless then is nil.
func ask(to actor.Ref, msg actor.Message, then func(answer actor.Message)) *Reply {
	r := &Reply{then: then}
	to.Tell(actor.NewRequest(msg, r))
	return r
}
