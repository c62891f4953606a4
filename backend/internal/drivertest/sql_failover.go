package drivertest

import (
	"testing"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
)

// Failover is a SQL database whose primary a test can replace.
type Failover struct {
	// Open opens a store, which follows the primary.
	Open func(t *testing.T) *Client
	// Promote replaces the primary by a server that has all commits so far.
	Promote func(t *testing.T)
	// Age makes the time since the database has noticed the last promotion longer by d.
	Age func(t *testing.T, d time.Duration)
}

// grantingCalls are the ways in which a session can ask for a free name.
var grantingCalls = map[string]func(c *Client, session string, held backend.Lease, name string) ([]backend.Outcome, error){
	"again": func(c *Client, session string, _ backend.Lease, name string) ([]backend.Outcome, error) {
		return c.Driver.Acquire(c.Ctx, session, []string{name}, backend.EachOrQueue)
	},
	"batch": func(c *Client, session string, _ backend.Lease, name string) ([]backend.Outcome, error) {
		return c.Driver.Acquire(c.Ctx, session, []string{name, name + ".new"}, backend.Each)
	},
	"all": func(c *Client, session string, _ backend.Lease, name string) ([]backend.Outcome, error) {
		return c.Driver.Acquire(c.Ctx, session, []string{name, name + ".new"}, backend.AllOrNone)
	},
	"exchange": func(c *Client, session string, held backend.Lease, name string) ([]backend.Outcome, error) {
		return c.Driver.(backend.Exchanger).Exchange(c.Ctx, session, []backend.Lease{held}, []string{name}, backend.Each)
	},
	"notes": func(c *Client, session string, held backend.Lease, name string) ([]backend.Outcome, error) {
		write := backend.NoteWrite{Lease: held, Note: backend.Note{Version: 1, Text: "done"}}
		r, err := c.Driver.(backend.NoteExchanger).ExchangeNotes(c.Ctx, session, backend.NoteExchange{
			Writes: []backend.NoteWrite{write}, Release: []backend.Lease{held}, Acquire: []string{name},
		})
		if err == nil && r.Results[0] != (backend.NoteResult{Held: true, Note: write.Note}) {
			c.TB.Errorf("the write has the result %+v", r.Results[0])
		}
		return r.Outcomes, err
	},
}

// survivor is a store that was open before a promotion, with a session that holds a lease.
type survivor struct {
	*Client
	session string
	held    backend.Lease
}

func (f Failover) newSurvivor(t *testing.T, name string) survivor {
	s := survivor{Client: f.Open(t)}
	s.session = s.OpenSession(time.Hour)
	s.held = backend.Lease{Name: name + ".held", Token: s.MustAcquire(s.session, name+".held")}
	s.MustRelease(s.session, name, s.MustAcquire(s.session, name))
	return s
}

// WantWithholding checks that no way leads to a lease for a lease duration after a promotion.
func (f Failover) WantWithholding(t *testing.T) {
	survivors := make(map[string]survivor)
	for name := range grantingCalls {
		survivors[name] = f.newSurvivor(t, name)
	}
	owner, waiter := f.newSurvivor(t, "owner"), f.newSurvivor(t, "waiter")
	waiter.MustQueue(waiter.session, owner.held.Name)
	f.Promote(t)

	for name, call := range grantingCalls { // each is the first call of its store at the new server
		s := survivors[name]
		outcomes, err := call(s.Client, s.session, s.held, name)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		wantWithheld(t, outcomes...)
	}
	if r := owner.MustRenew(owner.session); len(r.Leases) != 1 || r.Leases[0] != owner.held {
		t.Errorf("a session has the leases %v, want %v", r.Leases, owner.held)
	}
	newcomer := f.Open(t)
	brief := newcomer.OpenSession(time.Minute)
	wantWithheld(t, newcomer.TryAcquire(brief, "free")) // for the lease duration of the others
	if o := newcomer.TryAcquire(brief, owner.held.Name); o.Holder.Session != owner.session || o.Withheld > 0 {
		t.Errorf("a held name has the outcome %+v", o)
	}
	waiter.wantNoHandover(owner)
	wantWithheld(t, waiter.TryAcquire(waiter.session, owner.held.Name))

	f.Age(t, time.Hour)
	waiter.MustAcquire(waiter.session, owner.held.Name)
	newcomer.MustAcquire(brief, "free")
	for name, s := range survivors {
		s.MustAcquire(s.session, name)
	}
}

func wantWithheld(t *testing.T, outcomes ...backend.Outcome) {
	t.Helper()
	for _, o := range outcomes {
		if o.Won || o.Holder.Held || o.Withheld < 50*time.Minute || o.Withheld > time.Hour {
			t.Errorf("got %+v, want it withheld for almost an hour", o)
		}
	}
}

// wantNoHandover lets owner release the lease for which s waits. s must be told to ask for it.
func (s survivor) wantNoHandover(owner survivor) {
	s.TB.Helper()
	messages, system := make(inbox, 100), actor.NewSystem()
	defer system.Shutdown(s.Ctx)
	store := system.Spawn("store", s.Driver.(backend.Store).Behavior())
	store.Tell(&backend.WatchRequest{ReplyTo: messages, Session: s.session, Add: []string{owner.held.Name, "unused"}})
	next := func() actor.Message {
		Eventually(s.TB, "a message arrives", func() bool { return len(messages) > 0 })
		return <-messages
	}
	next() // the name "unused" shows that the watch has read both
	other := backend.Lease{Name: "unused", Token: 1}
	if err := owner.Driver.Release(s.Ctx, owner.session, []backend.Lease{owner.held, other}); err != nil {
		s.TB.Fatal(err)
	}
	if got, isGrant := next().(*backend.Granted); isGrant {
		s.TB.Errorf("the client has received %+v", got)
	}
}

// WantNoWait checks that old and new stores get a lease immediately after Promote.
func (f Failover) WantNoWait(t *testing.T) {
	old := f.newSurvivor(t, "old")
	f.Promote(t)
	old.MustAcquire(old.session, "old")
	f.newSurvivor(t, "new")
}

// WantOwnDuration checks that a long lease stops counting when its session has reached the new server.
func (f Failover) WantOwnDuration(t *testing.T) {
	long := f.newSurvivor(t, "long")
	f.Promote(t)
	c := f.Open(t)
	brief := c.OpenSession(10 * time.Minute)
	wantWithheld(t, c.TryAcquire(brief, "free"))
	long.MustRenew(long.session)
	if o := c.TryAcquire(brief, "free"); o.Withheld < 5*time.Minute || o.Withheld > 10*time.Minute {
		t.Errorf("got %+v, want it withheld for almost ten minutes", o)
	}
}
