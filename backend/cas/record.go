package cas

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/simba-go/simba/backend"
)

// The keys of the records.
const (
	sessionPrefix = "session/" // and the id of the session
	leasePrefix   = "lease/"   // and the name
	stateKey      = "store/state"
	formatKey     = "store/format"
)

// sessionRecord is the record of a session. The session is alive while the record exists. The zero value is the record of
// a session that has expired.
type sessionRecord struct {
	Label    string        `json:"label"`
	Lease    time.Duration `json:"lease_ns"`
	Renewals uint64        `json:"renewals"`             // each renewal changes it
	Written  uint64        `json:"written_us,omitempty"` // the client's wall clock; see overdue
	Format   int           `json:"format,omitempty"`     // that the client knows; 0 for format 1
	Alerts   uint64        `json:"alerts,omitempty"`     // since the last renewal; see Take
}

// leaseRecord is the record of a name. The name is held if Session is alive.
type leaseRecord struct {
	Token   uint64      `json:"token"` // the last token of the name
	Session string      `json:"session,omitempty"`
	Waiting []string    `json:"waiting,omitempty"` // the sessions in the queue
	Note    *noteRecord `json:"note,omitempty"`
	// Created says that the record is new, and that Token was not compared with the floor yet.
	Created bool `json:"created,omitempty"`
	// Claims counts how often an owner has written the record to find out that it owns the name. So the record changes, even if
	// versions are hashes, and an earlier release that arrives late has no effect.
	Claims uint64 `json:"claims,omitempty"`
}

// noteRecord is a [backend.Note].
type noteRecord struct {
	Version uint64 `json:"version"`
	Text    string `json:"text"`
}

// stateRecord is the record of the whole store.
type stateRecord struct {
	// Floor is at least as great as the tokens of all deleted lease records.
	Floor uint64 `json:"token_floor"`
	// New says that the store has granted no lease yet, because it may have replaced another one; see Migrate.
	New bool `json:"new,omitempty"`
	// Written is the wall clock of the client that found the store empty; see overdue.
	Written uint64 `json:"written_us,omitempty"`
}

// nameState is the record of a name as it was read or written last.
type nameState struct {
	leaseRecord
	name    string
	version string // empty if there is no record
}

// note returns the note of a lease, or the zero Note.
func (r leaseRecord) note() backend.Note {
	if r.Note == nil {
		return backend.Note{}
	}
	return backend.Note(*r.Note)
}

func (r sessionRecord) check() error {
	if r.Lease < 0 {
		return errors.New("the lease duration is negative")
	}
	return nil
}

func (r leaseRecord) check() error {
	invalidID := func(id string) bool { return backend.CheckName(id) != nil }
	switch note := r.note(); {
	case len(r.Waiting) > backend.MaxBatch:
		return fmt.Errorf("the queue has %d sessions", len(r.Waiting))
	case r.Session != "" && invalidID(r.Session), slices.ContainsFunc(r.Waiting, invalidID):
		return errors.New("a session has an invalid id")
	case note.Version > backend.MaxToken, len(note.Text) > backend.MaxNote:
		return fmt.Errorf("the note has version %d and %d bytes", note.Version, len(note.Text))
	}
	return checkToken(r.Token)
}

func (r stateRecord) check() error { return checkToken(r.Floor) }

func checkToken(token uint64) error {
	if token > backend.MaxToken {
		return fmt.Errorf("the token %d is above the limit of 2^53-1: the clock of a client is or was in the far future", token)
	}
	return nil
}

// decode parses a record, and checks that its values are within their limits.
func decode(e Entry, record interface{ check() error }) (err error) {
	if len(e.Value) > MaxValue {
		err = fmt.Errorf("it has more than %d bytes", MaxValue)
	} else if err = json.Unmarshal(e.Value, record); err == nil {
		err = record.check()
	}
	if err != nil {
		return fmt.Errorf("the record %.200s is invalid: %.200v", e.Key, err)
	}
	return nil
}

// put writes a record if it still has this version.
func (s *Store) put(ctx context.Context, key string, record any, version string) (string, error) {
	value, err := json.Marshal(record)
	if err != nil {
		return "", err
	}
	return s.kv.Put(ctx, key, value, version)
}

func decodeLease(e Entry) (nameState, error) {
	l := nameState{name: e.Key[len(leasePrefix):], version: e.Version}
	err := decode(e, &l.leaseRecord)
	return l, err
}

func (s *Store) readLease(ctx context.Context, name string) (nameState, error) {
	e, err := s.kv.Get(ctx, leasePrefix+name)
	if err != nil || e.Version == "" {
		return nameState{name: name}, err
	}
	e.Key = leasePrefix + name
	return decodeLease(e)
}

// writeLease replaces the record of l, and returns the new state of the name.
func (s *Store) writeLease(ctx context.Context, l nameState, r leaseRecord) (nameState, error) {
	if err := checkToken(r.Token); err != nil {
		return l, err
	}
	version, err := s.put(ctx, leasePrefix+l.name, r, l.version)
	return nameState{leaseRecord: r, name: l.name, version: version}, err
}
