package sim

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
)

// CustomStore is a store that takes the place of the reference store; see [Cluster.UseStore].
type CustomStore struct {
	// Actor speaks the protocol of package backend with all clients. It takes time and random
	// numbers from its context only, and answers each request while it handles it.
	Actor actor.Behavior
	// NoQueues says that the store treats backend.EachOrQueue like backend.Each.
	NoQueues bool
	// NoNotifications says that the store ignores backend.WatchRequest.
	NoNotifications bool
}

// UseStore replaces the reference store. Call it before the first client starts. The monitor checks
// the same invariants, and learns the store's data from its answers, and from an InspectRequest
// after each change.
//
// StopStore and StartStore then make the store unreachable and reachable. Faults that edit the data
// of the reference store (LoseData, RestoreData, ChangeServer, RemoveLease) fail the simulation.
func (c *Cluster) UseStore(s CustomStore) {
	c.Store.Crash()
	c.custom = &customStore{CustomStore: s, cluster: c}
	c.storeAddress.Bind(c.Store.Spawn("server", c.custom))
}

// StoreData is the data of a store, as the checks of a simulation read it. The methods are those of
// memory.Model.
type StoreData interface {
	// Recorded returns the owner of name, which may have expired.
	Recorded(name string) (session string, token uint64)
	// Expires returns when a session expires, if the store knows it.
	Expires(session string) (at actor.Instant, known bool)
	// Handovers returns the leases that waiting sessions received in the last operation.
	Handovers() []backend.Granted
	// Inspect returns the holders of names or, without names, all holders.
	Inspect(now actor.Instant, names []string) []backend.Holder
	// Waiting returns the sessions in the queue of name.
	Waiting(name string) []string
	// Records returns the names that a live session holds or waits for.
	Records(now actor.Instant) []string
}

// StoreData returns the data of the store: Model, unless UseStore was called.
func (c *Cluster) StoreData() StoreData {
	if c.custom != nil {
		return c.custom
	}
	return c.Model
}

// needReferenceStore fails the simulation if it has a custom store.
func (c *Cluster) needReferenceStore(fault string) {
	if c.custom != nil {
		c.Fail(fmt.Errorf("sim: %s cannot edit the data of a custom store", fault))
	}
}

func (c *Cluster) storeHasQueues() bool { return c.custom == nil || !c.custom.NoQueues }

// customStore runs a [CustomStore] with the cluster's faults, and implements [StoreData] for it.
type customStore struct {
	CustomStore
	cluster   *Cluster
	down      bool
	holders   []backend.Holder // from the last inspection, in the order of their names
	handovers []backend.Granted
}

// storeCall is a request that has an answer.
type storeCall interface{ Check(request string) error }

func (s *customStore) Receive(ctx actor.Context, msg actor.Message) {
	if _, isCall := msg.(storeCall); !isCall || !s.down {
		(&faultyStore{store: actor.BehaviorFunc(s.handle), cluster: s.cluster}).Receive(ctx, msg)
	}
}

// handle keeps the store's messages back until the new data are known, because the monitor compares
// each answer with them.
func (s *customStore) handle(ctx actor.Context, msg actor.Message) {
	sent := s.ask(ctx, msg)
	if _, isCall := msg.(storeCall); isCall && len(sent) == 0 {
		s.cluster.Fail(fmt.Errorf("sim: the custom store has not answered a %T while it handled it; the simulator needs an answer by ctx.Send, without a timer", msg))
	}
	switch r := msg.(type) {
	case *backend.AcquireRequest:
		s.readData(ctx, r.Session)
	case *backend.ReleaseRequest, *backend.CloseRequest:
		s.readData(ctx, "")
	}
	for _, r := range sent {
		if a, ok := r.Message.(*backend.NoteAnswer); ok && errors.Is(a.Err, backend.ErrNoNotes) {
			s.cluster.Fail(fmt.Errorf("sim: the simulation uses a feature that needs notes: %w", a.Err))
		}
		ctx.Send(r.To, r.Message)
	}
}

// ask passes a message to the store, and returns what it sends.
func (s *customStore) ask(ctx actor.Context, msg actor.Message) []actor.Reply {
	c := &collectingContext{Context: ctx}
	s.Actor.Receive(c, msg)
	return c.sent
}

// readData reads all holders. A new lease of a session other than asker comes from a queue.
func (s *customStore) readData(ctx actor.Context, asker string) {
	err := errors.New("no answer")
	var holders []backend.Holder
	for _, r := range s.ask(ctx, &backend.InspectRequest{Call: backend.Call{ID: 1, ReplyTo: &Reply{}, Timeout: time.Second}}) {
		if a, ok := r.Message.(*backend.InspectAnswer); ok {
			holders, err = a.Holders, a.Err
		} else {
			ctx.Send(r.To, r.Message)
		}
	}
	if !slices.IsSortedFunc(holders, compareNames) {
		err = errors.New("they are not in the order of their names")
	}
	if err != nil {
		s.cluster.Fail(fmt.Errorf("sim: the custom store does not list its leases: %w", err))
	}
	s.handovers = nil
	for _, h := range holders {
		if id, token := s.Recorded(h.Name); h.Session != asker && (id != h.Session || token != h.Token) {
			s.handovers = append(s.handovers, backend.Granted{Session: h.Session, Lease: backend.Lease{Name: h.Name, Token: h.Token}})
		}
	}
	s.holders = holders
}

func compareNames(a, b backend.Holder) int { return strings.Compare(a.Name, b.Name) }

func (s *customStore) holder(name string) backend.Holder {
	vacant := backend.Holder{Name: name}
	if i, ok := slices.BinarySearchFunc(s.holders, vacant, compareNames); ok {
		return s.holders[i]
	}
	return vacant
}

func (s *customStore) ended(session string) bool {
	return !s.cluster.Monitor.store.isAlive(s.cluster.Store.Now(), session)
}

func (s *customStore) Handovers() []backend.Granted { return s.handovers }

func (s *customStore) Recorded(name string) (session string, token uint64) {
	h := s.holder(name)
	return h.Session, h.Token
}

func (s *customStore) Expires(session string) (at actor.Instant, known bool) {
	if r := s.cluster.Monitor.store.sessions[session]; r != nil && !r.ended {
		return r.expires, true
	}
	return 0, false
}

func (s *customStore) Inspect(now actor.Instant, names []string) []backend.Holder {
	// A lease that the store still lists for a closed session counts as held, until that would expire.
	expired := func(h backend.Holder) bool {
		r := s.cluster.Monitor.store.sessions[h.Session]
		return r == nil || !now.Before(r.expires)
	}
	if len(names) == 0 {
		return slices.DeleteFunc(slices.Clone(s.holders), expired)
	}
	holders := make([]backend.Holder, len(names))
	for i, name := range names {
		if holders[i] = s.holder(name); expired(holders[i]) {
			holders[i] = backend.Holder{Name: name}
		}
	}
	return holders
}

func (s *customStore) Waiting(name string) []string {
	return slices.DeleteFunc(slices.Clone(s.cluster.Monitor.store.queues[name]), s.ended)
}

func (s *customStore) Records(now actor.Instant) []string {
	names := slices.Sorted(maps.Keys(s.cluster.Monitor.store.queues))
	names = slices.DeleteFunc(names, func(name string) bool { return len(s.Waiting(name)) == 0 })
	for _, h := range s.Inspect(now, nil) {
		names = append(names, h.Name)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// collectingContext collects the messages of an actor instead of sending them.
type collectingContext struct {
	actor.Context
	sent []actor.Reply
}

func (c *collectingContext) Send(to actor.Ref, msg actor.Message) {
	c.sent = append(c.sent, actor.Reply{To: to, Message: msg})
}

// Go relies on the simulator, which calls work immediately.
func (c *collectingContext) Go(work func(context.Context) actor.Message) {
	c.Context.Go(func(ctx context.Context) actor.Message {
		result := work(ctx)
		if r, ok := result.(actor.Reply); ok {
			c.Send(r.To, r.Message)
			return nil
		}
		return result
	})
}
