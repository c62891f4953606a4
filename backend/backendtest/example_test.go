package backendtest_test

import (
	"context"
	"crypto/rand"
	mathrand "math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/backendtest"
)

// Rows is an example of a driver for a database with transactions. Here, a mutex stands for a transaction, and two maps
// are the tables.
type Rows struct {
	mu       sync.Mutex
	sessions map[string]sessionRow
	leases   map[string]leaseRow
}

type sessionRow struct {
	label    string
	lease    time.Duration
	expires  time.Time
	revision uint64 // a new random number whenever the session's leases change
}

type leaseRow struct {
	session string // "" if the lease is free; the row stays
	token   uint64
}

// alive returns the row of a session that is alive. It deletes an expired session, so that no later call can revive it.
// Every operation begins with this check.
func (r *Rows) alive(session string) (sessionRow, bool) {
	row, ok := r.sessions[session]
	if ok && time.Now().Before(row.expires) { // reads the clock inside the transaction
		return row, true
	}
	delete(r.sessions, session) // one write, however many leases it has
	return sessionRow{}, false
}

// newRevision returns a random number. A counter would repeat numbers after the store has lost its last writes.
func newRevision() uint64 { return max(mathrand.Uint64(), 1) }

// Open implements backend.Driver.
func (r *Rows) Open(_ context.Context, lease time.Duration, label string) (backend.Grant, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	id := rand.Text() // never the id of another session
	r.sessions[id] = sessionRow{label: label, lease: lease, expires: time.Now().Add(lease), revision: newRevision()}
	return backend.Grant{Session: id, Remaining: lease}, nil
}

// Renew implements backend.Driver.
func (r *Rows) Renew(_ context.Context, session string, known uint64, full bool) (backend.Renewal, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	row, ok := r.alive(session)
	if !ok {
		return backend.Renewal{}, backend.ErrExpired
	}
	row.expires = time.Now().Add(row.lease)
	r.sessions[session] = row
	renewal := backend.Renewal{Remaining: row.lease, Revision: row.revision}
	if full || known != row.revision {
		renewal.Complete = true
		for name, l := range r.leases {
			if l.session == session {
				renewal.Leases = append(renewal.Leases, backend.Lease{Name: name, Token: l.token})
			}
		}
	}
	return renewal, nil
}

// Acquire implements backend.Driver.
func (r *Rows) Acquire(_ context.Context, session string, names []string, mode backend.Mode) ([]backend.Outcome, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	row, ok := r.alive(session)
	if !ok {
		return nil, backend.ErrExpired
	}
	outcomes := make([]backend.Outcome, len(names))
	free := true
	for i, name := range names {
		h := r.holder(name)
		mine := h.Session == session
		outcomes[i] = backend.Outcome{Name: name, Won: mine}
		if mine {
			outcomes[i].Token = h.Token // unchanged
		} else {
			outcomes[i].Holder = h
		}
		free = free && (mine || !h.Held)
	}
	if mode == backend.AllOrNone && !free {
		return outcomes, nil
	}
	for i, o := range outcomes {
		if o.Won || o.Holder.Held {
			continue
		}
		// Greater than the last token, and than all tokens that were lost with the data.
		token := max(r.leases[o.Name].token+1, uint64(time.Now().UnixMicro()))
		r.leases[o.Name] = leaseRow{session: session, token: token}
		outcomes[i] = backend.Outcome{Name: o.Name, Won: true, Token: token}
		row.revision = newRevision()
	}
	r.sessions[session] = row
	return outcomes, nil
}

// Release implements backend.Driver.
func (r *Rows) Release(_ context.Context, session string, leases []backend.Lease) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	row, ok := r.alive(session)
	if !ok {
		return nil // its leases are free already
	}
	for _, l := range leases {
		if r.leases[l.Name] == (leaseRow{session: session, token: l.Token}) {
			r.leases[l.Name] = leaseRow{token: l.Token} // keeps the last token
			row.revision = newRevision()
		}
	}
	r.sessions[session] = row
	return nil
}

// CloseSession implements backend.Driver.
func (r *Rows) CloseSession(_ context.Context, session string) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.sessions, session)
	return nil
}

// Inspect implements backend.Driver.
func (r *Rows) Inspect(_ context.Context, names []string) ([]backend.Holder, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	var holders []backend.Holder
	for _, name := range names {
		holders = append(holders, r.holder(name))
	}
	if len(names) == 0 {
		for name := range r.leases {
			if h := r.holder(name); h.Held {
				holders = append(holders, h)
			}
		}
		slices.SortFunc(holders, func(a, b backend.Holder) int { return strings.Compare(a.Name, b.Name) })
	}
	return holders, nil
}

func (r *Rows) holder(name string) backend.Holder {
	l := r.leases[name]
	row, ok := r.alive(l.session)
	if !ok {
		return backend.Holder{Name: name}
	}
	return backend.Holder{
		Name: name, Held: true, Session: l.session, Label: row.label,
		Token: l.token, Remaining: time.Until(row.expires),
	}
}

// The suite only needs a function that opens an empty store.
func TestRows(t *testing.T) {
	backendtest.Run(t, backendtest.Config{
		NoQueues: true,
		Lease:    200 * time.Millisecond,
		Open: func(testing.TB) backendtest.Store {
			rows := &Rows{sessions: make(map[string]sessionRow), leases: make(map[string]leaseRow)}
			connect := func(testing.TB) backend.Driver { return rows } // a real store opens a new connection
			return backendtest.Store{Driver: rows, Peer: connect}
		},
	})
}
