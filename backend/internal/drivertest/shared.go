package drivertest

import (
	"context"
	"testing"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/testkit/proxy"
	"github.com/simba-go/simba/internal/testkit/testtier"
)

// Store is what each store of the project implements.
type Store interface {
	backend.Driver
	backend.Watcher
	backend.NoteStore
	// Close closes the connections.
	Close() error
}

// MaxLease is the max_lease of the store that [Subject.Lose] returns.
const MaxLease = time.Minute

// Subject is an empty store that grants leases, for one test of [RunShared].
type Subject struct {
	// Addr is the address of the server. It is empty if there is none.
	Addr string
	// Open opens the store like another process, at Addr or at the address of a proxy.
	Open func(ctx context.Context, addr string) (Store, error)
	// ErrClosed and ErrConnection are the store's own errors after Close, and without an answer. They
	// are nil if it has none.
	ErrClosed, ErrConnection error
	// Lose returns the store after a loss of data. If it knows no earlier session, it has the max_lease
	// [MaxLease]. Lose is nil if the store never withholds grants.
	Lose func(ctx context.Context) (Store, error)
	// ClockAhead calls use, which acquires and releases name, as if the clock were far ahead for that
	// time. It returns the last token of the name. It is nil if a test cannot set the clock.
	ClockAhead func(name string, use func() (token uint64)) uint64
	// Sweep is a number of new names after which the store has deleted the records of free ones. It
	// is 0 if the store deletes them by the time their session is closed.
	Sweep int
	Records
}

// RunShared runs the tests that apply to all stores, but need more than package backendtest asks of
// a store: a network that fails, or changes to the data.
func RunShared(t *testing.T, newSubject func(t *testing.T) Subject) {
	testtier.Long(t)
	run := func(name string, parallel bool, test func(*shared)) {
		t.Run(name, func(t *testing.T) {
			if parallel {
				t.Parallel()
			}
			test(&shared{t, newSubject(t)})
		})
	}
	run("SilentServer", false, silentServer)   // first: a store that fails to open closes in the background
	run("NetworkFaults", false, networkFaults) // keeps all processors busy, and has short leases
	run("LostAnswers", true, lostAnswers)
	run("WatchAfterLostConnection", true, watchAfterLostConnection)
	run("ClosedStore", true, closedStore)
	run("LongQueue", true, func(s *shared) { s.connect(s.Addr).LineUp(20)() })
	run("NextWaiterHasDied", true, nextWaiterHasDied)
	run("NoWaiterIsMissed", true, noWaiterIsMissed)
	run("SessionOfDeadProcessIsClosed", true, sessionOfDeadProcessIsClosed)
	run("RestoredQueue", true, restoredQueue)
	run("QueueForgetsEndedSessions", true, queueForgetsEndedSessions)
	run("NamesAreForgotten", true, namesAreForgotten)
	run("TokenFloorNeverDrops", true, tokenFloorNeverDrops)
	run("LongestLeaseIsWithheld", true, longestLeaseIsWithheld)
}

// shared is one test of [RunShared].
type shared struct {
	*testing.T
	Subject
}

// longLease is the lease of sessions that must not expire.
const longLease = 5 * time.Minute

func (s *shared) must(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

// client takes the results of opening a store, and closes the store when the test ends.
func (s *shared) client(store Store, err error) *Client {
	s.Helper()
	s.must(err)
	s.Cleanup(func() { s.must(store.Close()) })
	return NewClient(s.T, store)
}

func (s *shared) connect(addr string) *Client {
	s.Helper()
	return s.client(s.Open(Context(s), addr))
}

func (s *shared) behindProxy() (*Client, *proxy.Proxy) {
	s.Helper()
	if s.Addr == "" {
		s.Skip("the store has no network")
	}
	p := NewProxy(s, s.Addr)
	return s.connect(p.Addr), p
}

func (s *shared) within(limit time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	s.Cleanup(cancel)
	return ctx
}
