package drivertest

import (
	"errors"
	"testing"
	"time"

	"github.com/simba-go/simba/backend"
)

// guardedToken is the token of each lease after [Guards.Start].
const guardedToken = 1000

var (
	leaseA = backend.Lease{Name: "a", Token: guardedToken}
	leaseB = backend.Lease{Name: "b", Token: guardedToken}
)

// Guards tests each condition of a renewal and of a fenced write separately. Calls of the driver
// cannot do that: a new owner also has a new token, so either check hides a lack of the other. These
// tests therefore write states directly, in SQL or Lua. The server must have this machine's clock.
type Guards struct {
	// Driver is the store under test.
	Driver interface {
		backend.ExtendedNoteStore
		backend.NoteExchanger
	}

	// Exec runs statements, always on the same connection.
	Exec func(statements string)
	// Deadline returns when a session expires, in microseconds since 1970, or 0 if the store has
	// recorded its end.
	Deadline func(session string) int64
	// IsBlocking reports whether a call waits for a lock that Exec has taken. It is nil if the store
	// runs one call at a time.
	IsBlocking func() bool
	ErrLocked  error // the error of a call that has waited too long

	// Start replaces all data. The sessions me and other last an hour. The first holds the leases a
	// and b, and the second holds c. Each token is 1000.
	Start string
	// These statements change the lease a.
	ChangeOwner string // to the session other, with the same token
	ChangeToken string // to a greater one, with the same owner
	Release     string // but keep its record
	Remove      string // its record
	Await       string // the session other joins the queue
	// These statements change the session me.
	Close       string
	SetDeadline func(microseconds int64) string // since 1970
	// Lock locks the lease a and the session me. Only a store with IsBlocking needs it.
	Lock string
}

func (g Guards) expireIn(d time.Duration) string {
	return g.SetDeadline(time.Now().Add(d).UnixMicro())
}

// A guardedState is the difference from [Guards.Start] that a call finds.
type guardedState struct {
	name    string
	before  []string
	during  string // is committed while the call waits for its locks
	expires bool   // the session's time ends during that wait

	lost  bool // the session no longer holds leaseA
	ended bool // the session has ended
}

func (g Guards) sessionStates() []guardedState {
	expired := []string{g.expireIn(-time.Second)}
	states := []guardedState{
		{name: "alive", before: []string{g.expireIn(30 * time.Minute)}},
		{name: "the clock was set back", before: []string{g.expireIn(24 * time.Hour)}},
		{name: "expired", before: expired, ended: true},
		{name: "closed", before: []string{g.Close}, ended: true},
	}
	if g.IsBlocking == nil {
		return states
	}
	return append(states,
		guardedState{name: "locked", during: g.Lock},
		guardedState{name: "expired meanwhile", during: g.Lock, expires: true, ended: true},
		guardedState{name: "a renewal commits late", before: expired, during: g.expireIn(time.Hour)},
	)
}

func (g Guards) leaseStates() []guardedState {
	return []guardedState{
		{name: "awaited", before: []string{g.Await}},
		{name: "a different owner", before: []string{g.ChangeOwner}, lost: true},
		{name: "a different token", before: []string{g.ChangeToken}, lost: true},
		{name: "awaited with a different owner", before: []string{g.ChangeOwner, g.Await}, lost: true},
		{name: "awaited with a different token", before: []string{g.ChangeToken, g.Await}, lost: true},
		{name: "released", before: []string{g.Release}, lost: true},
		{name: "removed", before: []string{g.Remove}, lost: true},
	}
}

// callIn makes a call of the session me in a state, and checks its error and its effect on the
// sessions. It returns the time from which the call was free to run.
func (g Guards) callIn(t *testing.T, state guardedState, call func() error) time.Time {
	t.Helper()
	for _, statement := range state.before {
		g.Exec(statement)
	}
	otherDeadline := g.Deadline("other")
	unblocked, err := g.callDuring(t, state, call)
	var want error
	if state.ended {
		want = backend.ErrExpired
	}
	if !errors.Is(err, want) {
		t.Fatalf("got the error %v, want %v", err, want)
	}
	if state.ended && g.Deadline("me") != 0 {
		t.Error("R2: the end is not recorded, so a clock that is set back would revive the session")
	}
	if g.Deadline("other") != otherDeadline {
		t.Error("the call has changed the deadline of a different session")
	}
	return unblocked
}

func (g Guards) callDuring(t *testing.T, state guardedState, call func() error) (time.Time, error) {
	t.Helper()
	if state.during == "" {
		return time.Now(), call()
	}
	g.Exec("BEGIN")
	g.Exec(state.during)
	done := make(chan error, 1)
	go func() { done <- call() }()
	Eventually(t, "the call waits or returns", func() bool { return len(done) > 0 || g.IsBlocking() })
	if state.expires {
		g.Exec(g.expireIn(0))
	}
	unblocked := time.Now()
	g.Exec("COMMIT")
	err := <-done
	if errors.Is(err, g.ErrLocked) { // a busy machine has delayed the commit
		err = call()
	}
	return unblocked, err
}
