//deterministic:ignore the driver's goroutine reads it

package backend

import (
	"container/list"
	"maps"
	"slices"
	"sync"

	"github.com/simba-go/simba/actor"
)

// NameSet is the set of names that a [Watcher] watches. The caller of [Watcher.Watch] changes it, and Watch
// only reads it. It is safe for concurrent use. Create it with [NewNameSet]: its zero value is not usable.
type NameSet struct {
	mu      sync.Mutex
	names   map[string]*list.Element // of order
	order   list.List                // of *setMember, by serial number
	session string                   // see Session
	serial  uint64                   // the number of the last update that added a name
	changed chan struct{}            // closed at the next change
	awaited chan []string            // see Awaited
	// receiver is sent the leases that watchers pass to Granted. It is nil if the caller of Watch wants names only.
	receiver actor.Ref
}

// setMember is a name in a [NameSet].
type setMember struct {
	name     string
	serial   uint64 // of the update that added it
	observed bool
}

// maxAwaitedLists is the number of calls of [NameSet.Await] that a set keeps for its watcher.
const maxAwaitedLists = 32

// NewNameSet returns an empty set.
func NewNameSet() *NameSet {
	return &NameSet{
		names:   make(map[string]*list.Element),
		changed: make(chan struct{}),
		awaited: make(chan []string, maxAwaitedLists),
	}
}

// Update first removes and then adds names. A name that is in both lists leaves the set and joins it again.
func (s *NameSet) Update(add, remove []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, name := range remove {
		if e := s.names[name]; e != nil {
			s.order.Remove(e)
			delete(s.names, name)
		}
	}
	for _, name := range add {
		if _, member := s.names[name]; !member {
			s.names[name] = s.order.PushBack(&setMember{name: name, serial: s.serial + 1})
		}
	}
	if len(add) > 0 {
		s.serial++
	}
	close(s.changed)
	s.changed = make(chan struct{})
}

// Observe marks names of the set as observed until they leave it. They join the set again, so that
// the watcher notices the change.
func (s *NameSet) Observe(names ...string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.serial++
	for _, name := range names {
		if e := s.names[name]; e != nil {
			e.Value = &setMember{name: name, serial: s.serial, observed: true}
			s.order.MoveToBack(e)
		}
	}
	close(s.changed)
	s.changed = make(chan struct{})
}

// Observed reports whether the client wants to hear of every handover of name. Clients that only
// wait for a name do not: one handover would wake all of them.
func (s *NameSet) Observed(name string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	e := s.names[name]
	return e != nil && e.Value.(*setMember).observed
}

// Await tells the watcher that a caller has just begun to wait for the release of names, without a
// place in their queues. It never blocks, and drops the names if the watcher is behind.
func (s *NameSet) Await(names ...string) {
	select {
	case s.awaited <- names:
	default:
	}
}

// Awaited returns the channel for the names of [NameSet.Await], which may have left the set since.
// A watcher that polls can read them more often for a moment. Other watchers need not receive them.
func (s *NameSet) Awaited() <-chan []string { return s.awaited }

// SetSession sets the session that waits in the queues of the names. If it is another one than before, all names
// join the set again, so that the watcher checks them.
func (s *NameSet) SetSession(id string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if id == s.session {
		return
	}
	s.session = id
	s.serial++
	for _, e := range s.names {
		e.Value.(*setMember).serial = s.serial
	}
	close(s.changed)
	s.changed = make(chan struct{})
}

// Session returns the id of the session that waits in the queues of the names. It is empty if there is none.
func (s *NameSet) Session() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.session
}

// Granted reports that a session has got a lease from the queue of its name. A watcher calls it if its notifications have
// the token of the lease, and if the lease is as durable by then as one that Acquire has returned. If Granted returns false,
// the caller of Watch wants names only, and the watcher must report the name as vacated.
func (s *NameSet) Granted(session string, l Lease) bool {
	if s.receiver == nil {
		return false
	}
	s.receiver.Tell(&Granted{Session: session, Lease: l})
	return true
}

// Len returns how many names the set has.
func (s *NameSet) Len() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.names)
}

// Has reports whether name is in the set.
func (s *NameSet) Has(name string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, ok := s.names[name]
	return ok
}

// Names returns the names in no particular order, and a channel that is closed at the next change of the
// set.
func (s *NameSet) Names() (names []string, changed <-chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.AppendSeq(make([]string, 0, len(s.names)), maps.Keys(s.names)), s.changed
}

// Joined returns the names that have joined the set since an earlier call, or all names if serial is 0. serial is
// the number that the earlier call returned as latest. changed is closed at the next change of the set.
//
// A watcher must not compare two results of Names instead: it would not notice a name that left the set and joined it
// again in between, and could miss a release from the time when the name was not in the set.
func (s *NameSet) Joined(serial uint64) (names []string, latest uint64, changed <-chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for e := s.order.Back(); e != nil && e.Value.(*setMember).serial > serial; e = e.Prev() {
		names = append(names, e.Value.(*setMember).name)
	}
	return names, s.serial, s.changed
}
