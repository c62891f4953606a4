package postgres

import (
	"errors"
	"fmt"
	"testing"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/drivertest"
	"github.com/simba-go/simba/internal/testkit/testtier"
)

// Several statements can grant a lease, and each has a copy of the conditions. These tests write a
// state into the tables, and try each statement on it.

// startToken is the token in handOverStart. It is ahead of the clock, so each grant adds one.
const startToken = 9e15

var greatestToken = fmt.Sprint("token = ", uint64(backend.MaxToken))

// A guardCase is a state of the lease a, and the result of a call in that state.
type guardCase struct {
	name   string
	before string // changes the first state
	during string // is committed while the call waits for its locks

	owner  string // after the call
	grants uint64 // by how much the owner's token is above startToken
	err    string // a part of the call's error
}

// check writes the state, makes the call, and compares the result.
func (c guardCase) check(t *testing.T, s *store, conn *testConn, first string, call func() error) {
	t.Helper()
	conn.MustExec(s.options.expand(first + ";" + c.before))
	conn.MustExec(s.options.expand("BEGIN;" + c.during))
	done := make(chan error, 1)
	go func() { done <- call() }()
	drivertest.Eventually(t, "the call waits or returns", func() bool {
		return c.during == "" || len(done) > 0 || conn.isBlocking()
	})
	conn.MustExec("COMMIT")
	err := <-done
	if errors.Is(err, ErrLocked) { // a busy machine has delayed the commit
		err = call()
	}
	if (err == nil) != (c.err == "") || err != nil && !contains(err, c.err) {
		t.Errorf("got the error %v, want %q", err, c.err)
	}
	if h := s.Holder("a"); h.Session != c.owner || h.Held && h.Token != startToken+c.grants {
		t.Errorf("the holder is %+v, want %q after %d grants", h, c.owner, c.grants)
	}
}

// The session me asks for a lease that it has released.
func TestGuardsOfAnAcquisition(t *testing.T) {
	testtier.Core(t)
	t.Parallel()
	s, conn, _ := newTestStore(t)
	first := handOverStart + ";" + changeLease("free = true, queue = NULL") +
		"; UPDATE {{schema}}.forgotten SET token = 0"
	ofLast := changeLease("session = 'last'")
	wonByLast := changeLease("session = 'last', free = false, token = token + 1")
	nextWaits := changeLease("queue = '{next}'")
	expired := backend.ErrExpired.Error()
	cases := []guardCase{
		{name: "free", owner: "me", grants: 1},
		{name: "released by a different session", before: ofLast, owner: "me", grants: 1},
		{name: "owned already", before: changeLease("free = false"), owner: "me"},
		{name: "held", before: wonByLast, owner: "last", grants: 1},
		{name: "a session waits", before: nextWaits, owner: "next", grants: 1},
		{name: "the session has expired", before: changeSession("me", asExpired), err: expired},
		{name: "the greatest token", before: changeLease(greatestToken), err: "is the greatest"},
		{name: "the row was removed", owner: "me", grants: 1,
			before: "DELETE FROM {{schema}}.lease; UPDATE {{schema}}.forgotten SET token = 9e15"},

		{name: "acquired meanwhile", before: ofLast, during: wonByLast, owner: "last", grants: 1},
		{name: "taken meanwhile", owner: "last", grants: 1,
			before: changeLease("free = false"), during: wonByLast},
		{name: "passed on meanwhile", before: nextWaits, during: wonByLast, owner: "last", grants: 1},
		{name: "a session joins meanwhile", before: ofLast, during: nextWaits, owner: "next", grants: 1},
		{name: "the session expires meanwhile", err: expired,
			before: ofLast, during: changeSession("me", asExpired)},
		{name: "the owner's renewal commits late", owner: "last", grants: 1,
			before: wonByLast + ";" + changeSession("last", asExpired),
			during: changeSession("last", "expires_at = now() + interval '1h'")},
	}
	for way, acquire := range map[string]func() ([]backend.Outcome, error){
		"acquireAgain": func() ([]backend.Outcome, error) {
			s.uncontended.add("me", "a")
			return s.Acquire(s.Ctx, "me", []string{"a"}, backend.Each)
		},
		"lease_acquire": func() ([]backend.Outcome, error) {
			return s.acquire(s.Ctx, "me", []string{"a"}, backend.Each)
		},
		"all or none": func() ([]backend.Outcome, error) {
			return s.Acquire(s.Ctx, "me", []string{"a", "b"}, backend.AllOrNone)
		},
		"lease_exchange": func() ([]backend.Outcome, error) {
			return s.Exchange(s.Ctx, "me", nil, []string{"a"}, backend.Each)
		},
		"note_exchange": func() ([]backend.Outcome, error) {
			x := backend.NoteExchange{Acquire: []string{"a"}, Read: []string{"a"}}
			r, err := s.ExchangeNotes(s.Ctx, "me", x)
			return r.Outcomes, err
		},
	} {
		for _, c := range cases {
			t.Run(way+"/"+c.name, func(t *testing.T) {
				c.check(t, s, conn, first, func() error {
					outcomes, err := acquire()
					for _, o := range outcomes {
						if o.Won != (c.owner == "me") {
							t.Errorf("got the outcome %+v", o)
						}
					}
					return err
				})
			})
		}
	}
}

// The session me releases a lease for which next and last wait.
func TestGuardsOfAHandover(t *testing.T) {
	testtier.Core(t)
	t.Parallel()
	s, conn, _ := newTestStore(t)
	cases := []guardCase{
		{name: "held", owner: "next", grants: 1},
		{name: "a different owner", before: changeLease("session = 'last'"), owner: "last"},
		{name: "a later token", before: changeLease("token = token + 1"), owner: "me", grants: 1},
		{name: "released before", before: changeLease("free = true")},
		{name: "the owner waits", before: changeLease("queue = '{me,last}'"), owner: "last", grants: 1},
		{name: "the next has closed", before: closeNext, owner: "last", grants: 1},
		{name: "the next has expired", before: changeSession("next", asExpired), owner: "last", grants: 1},
	}
	for way, release := range map[string]func(...backend.Lease) error{
		"handOver": func(leases ...backend.Lease) error {
			s.awaited.add(anySession, "a")
			return s.Release(s.Ctx, "me", leases)
		},
		"lease_release": func(leases ...backend.Lease) error {
			s.awaited.remove("a")
			return s.Release(s.Ctx, "me", leases)
		},
		"lease_exchange": func(leases ...backend.Lease) error {
			_, err := s.Exchange(s.Ctx, "me", leases, []string{"b"}, backend.Each)
			return err
		},
		"note_exchange": func(leases ...backend.Lease) error {
			_, err := s.ExchangeNotes(s.Ctx, "me", backend.NoteExchange{Release: leases, Read: []string{"a"}})
			return err
		},
	} {
		for _, c := range cases {
			t.Run(way+"/"+c.name, func(t *testing.T) {
				c.check(t, s, conn, handOverStart, func() error {
					return release(backend.Lease{Name: "a", Token: startToken})
				})
			})
		}
		t.Run(way+"/the greatest token", func(t *testing.T) {
			c := guardCase{
				before: changeLease(greatestToken),
				owner:  "me", grants: backend.MaxToken - startToken, err: "is the greatest",
			}
			c.check(t, s, conn, handOverStart, func() error {
				return release(backend.Lease{Name: "a", Token: backend.MaxToken})
			})
		})
	}
}

// The session last takes the lease from me.
func TestGuardsOfTake(t *testing.T) {
	testtier.Core(t)
	t.Parallel()
	s, conn, _ := newTestStore(t)
	check := func(taker string, c guardCase) {
		t.Run(c.name, func(t *testing.T) {
			c.check(t, s, conn, handOverStart, func() error {
				from := backend.Holder{Name: "a", Session: "me", Token: startToken}
				taken, _, err := s.Take(s.Ctx, taker, from)
				if taken != (c.grants > 0) {
					t.Errorf("taken is %v", taken)
				}
				return err
			})
		})
	}
	for _, c := range []guardCase{
		{name: "held", owner: "last", grants: 1},
		{name: "released", before: changeLease("free = true")},
		{name: "the owner has expired", before: changeSession("me", asExpired)},
		{name: "the taker has expired", before: changeSession("last", asExpired),
			owner: "me", err: backend.ErrExpired.Error()},
	} {
		check("last", c)
	}
	check("me", guardCase{name: "the owner itself", owner: "me"})
}

// The functions do not rely on the settings of the store's connections.
func TestGuardsOfTheTransaction(t *testing.T) {
	testtier.Core(t)
	t.Parallel()
	s, conn, _ := newTestStore(t)
	conn.MustExec(s.options.expand(holderStart))
	const write = "'{a}', '{1}', '{text}', '{0}', '{}')"
	for _, function := range []string{
		"lease_acquire('me', '{new}', false, false)", "lease_exchange('me', '{new}', '{0}', '{t}', false)",
		"session_renew('me', 0, true)", "session_track('me', 0, true, 0, false)",
		"note_keep('me', 'a', 1000, 1, 'text')", "note_write('me', '{a}', '{1000}', '{1}', '{text}', '{0}')",
		"note_exchange('me', '{a}', '{1000}', '{f}', false, " + write,
		"note_exchange('me', '{a,b}', '{1000,1}', '{f,f}', false, " + write, // calls lease_exchange
	} {
		conn.MustExec("BEGIN; SET LOCAL synchronous_commit = off;" + s.statement(function))
		if conn.QueryNumber("SELECT (current_setting('synchronous_commit') = 'on')::integer") == 0 {
			t.Errorf("%s does not wait for the disk", function)
		}
		conn.MustExec("ROLLBACK; BEGIN ISOLATION LEVEL REPEATABLE READ")
		if err := conn.TryExec(s.statement(function)); !contains(err, "must be read committed") {
			t.Errorf("%s with an old snapshot returned %v", function, err)
		}
		conn.MustExec("ROLLBACK")
	}
}
