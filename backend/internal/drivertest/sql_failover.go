package drivertest

import (
	"errors"
	"strings"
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
	// Expire makes a session at the new primary look as if it had expired some time ago.
	Expire func(t *testing.T, session string, ago time.Duration)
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

// WantDatedLoss checks that old and new sessions learn the time of a promotion, however often they ask.
func (f Failover) WantDatedLoss(t *testing.T) {
	old := f.newSurvivor(t, "old")
	f.Promote(t)
	ctx, warnings := WarnContext(t)
	wantLoss := func(who string, ago time.Duration) {
		t.Helper()
		if len(warnings) == 0 {
			t.Fatalf("%s has received no warning", who)
		}
		for len(warnings) > 0 {
			if w := <-warnings; w.Cause == "data" && (w.SinceLoss <= ago || w.SinceLoss > ago+5*time.Minute) {
				t.Errorf("%s has received %+v, want a loss of %v ago", who, w, ago)
			}
		}
	}
	if _, err := old.Driver.Acquire(ctx, old.session, []string{"free"}, backend.Each); err != nil {
		t.Fatal(err)
	}
	wantLoss("an old session", 0)

	f.Age(t, 40*time.Minute)
	if _, err := f.Open(t).Driver.Open(ctx, time.Hour, ""); err != nil {
		t.Fatal(err)
	}
	wantLoss("a new session", 40*time.Minute)

	f.Age(t, 24*time.Hour)
	grant, err := f.Open(t).Driver.Open(ctx, time.Hour, "")
	if err != nil || grant.SinceLoss.Truncate(time.Hour) != 24*time.Hour || len(warnings) > 0 {
		t.Errorf("a day later: got %+v, %v and %d warnings, want the loss without a warning", grant, err, len(warnings))
	}
}

// WantOnlyLiveSessions checks that a long lease counts, and is named, only if its session may have been
// alive at the promotion.
func (f Failover) WantOnlyLiveSessions(t *testing.T) {
	c := f.Open(t)
	long, err := c.Driver.Open(c.Ctx, time.Hour, "export-7")
	if err != nil {
		t.Fatal(err)
	}
	if long.MaxRenewInterval != 15*time.Second {
		t.Errorf("got %+v, want a renewal every 15 s, which ends the wait of the others", long)
	}
	brief := c.OpenSession(10 * time.Minute)
	f.Promote(t)
	ctx, warnings := WarnContext(t)
	attempt := func() (withheld time.Duration, isNamed bool) {
		outcomes, err := c.Driver.Acquire(ctx, brief, []string{"free"}, backend.Each)
		if err != nil {
			t.Fatal(err)
		}
		for len(warnings) > 0 {
			isNamed = strings.Contains((<-warnings).Text, "export-7") || isNamed
		}
		return outcomes[0].Withheld, isNamed
	}
	f.Expire(t, long.Session, 5*time.Minute) // the replica may lack its renewals
	if withheld, isNamed := attempt(); withheld < 50*time.Minute || !isNamed {
		t.Errorf("got a wait of %v, and the session is named: %t; want almost an hour, and its name", withheld, isNamed)
	}
	f.Expire(t, long.Session, 15*time.Minute)
	if withheld, isNamed := attempt(); withheld < 5*time.Minute || withheld > 10*time.Minute || isNamed {
		t.Errorf("got a wait of %v, and the session is named: %t; want almost ten minutes", withheld, isNamed)
	}
}

// WantWaitAfterALostSession checks that the call of a session which the new primary lacks does not
// end the wait for the other sessions of its store.
func (f Failover) WantWaitAfterALostSession(t *testing.T) {
	s := f.newSurvivor(t, "old")
	lost := s.OpenSession(time.Hour)
	if err := s.Driver.CloseSession(s.Ctx, lost); err != nil {
		t.Fatal(err)
	}
	f.Promote(t)
	other := f.Open(t)
	other.OpenSession(time.Millisecond) // dates the loss
	other.MustRenew(s.session)          // so no session from before the loss counts
	outcomes, err := s.Driver.Acquire(s.Ctx, lost, []string{"free"}, backend.Each)
	if err != nil && !errors.Is(err, backend.ErrExpired) {
		t.Fatal(err)
	}
	wantWithheld(t, outcomes...)
	wantWithheld(t, s.TryAcquire(s.session, "free"))
}
