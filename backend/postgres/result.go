package postgres

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/sqlstore"
)

// acquireResult is the result of the functions lease_acquire, lease_exchange and note_exchange.
type acquireResult struct {
	outcomes map[string]backend.Outcome
	expired  []string // sessions that have probably expired
	vacant   []string // names without an owner that sessions wait for
	freed    []string // names that were released and have no owner
	passed   []string // leases that were released and have a new owner; see sendHandovers
	session  string   // the state in the last row
	answer   int64    // the number in the last row; see tracker
	notes    noteRows
	withheld time.Duration // if above zero, the function was not called; see withhold.go

	row struct {
		name, state, holder, label pgtype.Text
		token, remaining           pgtype.Int8
		note                       []byte
	}
}

var errIncomplete = errors.New("the result of the acquisition is incomplete")

// callAcquire calls one of these functions. a may be nil. repeated has the same meaning as in query.
func (s *Store) callAcquire(ctx context.Context, a *announcement, function, session string, args ...any) (r *acquireResult, repeated bool, err error) {
	r = &acquireResult{outcomes: make(map[string]backend.Outcome), notes: make(noteRows)}
	seen := s.tracker.lastAnswer(session)
	repeated, err = s.callAtGrantingServer(ctx, r, a, function, session, args)
	s.tracker.answered(session, seen, r.answer)
	for name, o := range r.outcomes {
		if o.Holder.Held {
			s.contended.add(session, name)
		} else {
			s.contended.remove(name)
		}
		if o.Queued {
			s.awaited.add(anySession, name)
		}
	}
	return r, repeated, err
}

// callAtGrantingServer fills r. The result has no rows if the server has changed.
func (s *Store) callAtGrantingServer(ctx context.Context, r *acquireResult, a *announcement, function, session string, args []any) (repeated bool, err error) {
	sql := s.statement(function) + atServer(1+len(args))
	first := []any{session}
	if a != nil {
		first = []any{a, session}
	}
	for {
		var at *serverRun
		if at, r.withheld, err = s.grantingServer(ctx, session); at == nil {
			return repeated, err
		}
		twice, err := s.query(ctx, s.mainPool, r.scan, sql, slices.Concat(first, args, []any{int64(*at)})...)
		if repeated = repeated || twice; err != nil || r.session != "" {
			return repeated, err
		}
		s.granting.CompareAndSwap(at, nil)
	}
}

func (r *acquireResult) scan(row sqlstore.Row) error {
	c := &r.row
	columns := []any{&c.name, &c.state, &c.token, &c.holder, &c.label, &c.remaining, &c.note}
	if err := row.Scan(columns[:min(len(columns), len(row.(pgx.Rows).RawValues()))]...); err != nil {
		return err
	}
	name, state, token := c.name.String, c.state.String, uint64(c.token.Int64)
	if !c.name.Valid {
		r.session, r.answer = state, c.token.Int64
		return nil
	}
	switch state {
	case "won":
		r.outcomes[name] = backend.Outcome{Name: name, Won: true, Token: token}
	case "held", "queued":
		holder := sqlstore.Holder(name, c.holder.String, c.label.String, token, c.remaining.Int64)
		r.outcomes[name] = backend.Outcome{Name: name, Holder: holder, Queued: state == "queued"}
	case "free":
		r.outcomes[name] = backend.Outcome{Name: name, Holder: backend.Holder{Name: name}}
	case "note":
		r.notes[name] = noteEntry(name, c.token.Int64, c.note, c.remaining)
	case "expired":
		r.expired = append(r.expired, c.holder.String)
	case "vacant":
		r.vacant = append(r.vacant, name)
	case "freed":
		r.freed = append(r.freed, name)
	case "passed":
		r.passed = append(r.passed, fmt.Sprint(c.holder.String, " ", name, " ", token))
	}
	return nil
}

// inOrder returns the outcomes in the order of names.
func (r *acquireResult) inOrder(names []string) ([]backend.Outcome, error) {
	outcomes := make([]backend.Outcome, len(names))
	for i, name := range names {
		if outcomes[i] = r.outcomes[name]; outcomes[i].Name == "" {
			return nil, errIncomplete
		}
	}
	return outcomes, nil
}
