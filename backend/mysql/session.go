package mysql

import (
	"context"
	"crypto/rand"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/sqlstore"
	"github.com/simba-go/simba/backend/internal/withholding"
)

// scanFunc reads one row. A procedure may return several results; result is the index of the one with this row.
type scanFunc func(result int, row sqlstore.Row) error

// scanRows returns a function for rows that are the same in all results.
func scanRows(scan func(sqlstore.Row) error) scanFunc {
	return func(_ int, row sqlstore.Row) error { return scan(row) }
}

// query runs one statement, and calls scan for each row. scan is nil for a statement that returns no rows.
func (s *Store) query(ctx context.Context, db *sql.DB, scan scanFunc, query string, args ...any) error {
	return s.call(ctx, db, func(ctx context.Context) (answered bool, err error) {
		return queryOnce(ctx, db, scan, query, args...)
	})
}

// queryOnce is one attempt of query.
func queryOnce(ctx context.Context, db *sql.DB, scan scanFunc, query string, args ...any) (answered bool, err error) {
	conn, err := db.Conn(ctx)
	if err != nil {
		if ctx.Err() != nil {
			err = fmt.Errorf("not done, because no connection was available: %w", err)
		}
		return false, err
	}
	defer conn.Close()
	answered, err = scanAll(ctx, conn, scan, query, args...)
	// A refused SELECT leaves no transaction, and a user at the limit may get no new connection.
	isRefusedRead := err != nil && strings.HasPrefix(query, "SELECT ") && errors.Is(explain(err), ErrPrivilege)
	if err != nil && !isRefusedRead {
		// The connection may be inside a transaction: after KILL QUERY, MySQL does not run the handler
		// that rolls it back. This closes the connection.
		_ = conn.Raw(func(any) error { return driver.ErrBadConn })
	}
	return answered, err
}

// exec runs a prepared statement that changes at most one row. It reports whether the statement has changed a row, and
// returns the value that it has passed to LAST_INSERT_ID.
func (s *Store) exec(ctx context.Context, stmt *statement, args ...any) (changed bool, id int64, err error) {
	return s.execWith(ctx, func(ctx context.Context) (sql.Result, error) {
		prepared, err := stmt.prepare(ctx, s.mainPool)
		if err != nil {
			return nil, err
		}
		return prepared.ExecContext(ctx, args...)
	})
}

// execText does what exec does, with a statement that is not prepared.
func (s *Store) execText(ctx context.Context, query string, args ...any) (changed bool, id int64, err error) {
	return s.execWith(ctx, func(ctx context.Context) (sql.Result, error) { return s.mainPool.ExecContext(ctx, query, args...) })
}

func (s *Store) execWith(ctx context.Context, run func(context.Context) (sql.Result, error)) (changed bool, id int64, err error) {
	err = s.call(ctx, s.mainPool, func(ctx context.Context) (answered bool, err error) {
		result, err := run(ctx)
		if err != nil {
			return false, err
		}
		rows, _ := result.RowsAffected()
		id, _ = result.LastInsertId()
		changed = rows > 0
		return true, nil
	})
	return changed, id, err
}

// maxDeadlocks is how often a call is repeated after a deadlock.
const maxDeadlocks = 8

// call makes one call over a connection of the pool. If the connection ends before an answer comes, call makes the call
// once more over a new connection: a restart of the server or of a proxy ends all connections at once. The server may
// carry out both. It also repeats a call that the server has undone because of a deadlock: InnoDB locks more rows than a statement changes, so
// one is possible even though all calls lock names in the same order. And it repeats a call that a
// former primary has refused, because a new connection may lead to the new one.
func (s *Store) call(ctx context.Context, db *sql.DB, once func(ctx context.Context) (answered bool, err error)) error {
	ctx, cancel := sqlstore.WithLifetime(ctx, s.lifetime)
	defer cancel()
	if ctx.Err() != nil {
		return s.wrapErr(context.Cause(ctx))
	}
	answered, err := once(ctx)
	s.closeIdleAfter(ctx, db, err)
	if !answered && (hasEnded(err) || isDemoted(err)) && ctx.Err() == nil {
		answered, err = once(ctx)
		s.closeIdleAfter(ctx, db, err)
	}
	// simba_acquire can deadlock after it has sent rows. The rows of the repeated call replace them.
	for range maxDeadlocks {
		if !isDeadlock(err) || ctx.Err() != nil {
			break
		}
		answered, err = once(ctx)
		s.closeIdleAfter(ctx, db, err)
	}
	// While a migration replaces a procedure, MySQL has neither the old one nor the new one.
	for delay := 10 * time.Millisecond; !answered && lacksProcedure(err) && delay < time.Second/2; delay *= 2 {
		select {
		case <-time.After(delay):
			answered, err = once(ctx)
		case <-ctx.Done():
		}
	}
	if errors.Is(explain(err), errFull) {
		s.relief.Sweep(ctx, s.SweepNotes)
	}
	return s.wrapErr(sqlstore.WithCause(ctx, err))
}

// closeIdleAfter closes the idle connections of the pool if a connection has ended, or was silent until the deadline:
// they use the same server and the same network.
// After a switchover it closes those of both pools.
func (s *Store) closeIdleAfter(ctx context.Context, db *sql.DB, err error) {
	switch {
	case err == nil:
	case isDemoted(err):
		closeIdle(s.mainPool)
		closeIdle(s.renewPool)
	case hasEnded(err) || errors.Is(ctx.Err(), context.DeadlineExceeded):
		closeIdle(db)
	}
}

func closeIdle(db *sql.DB) {
	db.SetMaxIdleConns(0)
	db.SetMaxIdleConns(db.Stats().MaxOpenConnections)
}

// scanAll runs one statement and reads all of its results, because the server reports an error of the
// commit only after the last one.
func scanAll(ctx context.Context, conn *sql.Conn, scan scanFunc, query string, args ...any) (answered bool, err error) {
	rows, err := conn.QueryContext(ctx, query, args...)
	if err != nil {
		return false, err
	}
	defer rows.Close()
	for result := 0; ; result++ {
		for rows.Next() {
			answered = true
			if err := scan(result, rows); err != nil {
				return !errors.Is(err, ErrReadOnly), err // that row was a refusal
			}
		}
		if !rows.NextResultSet() {
			return answered, rows.Err()
		}
	}
}

// Open implements [backend.Driver].
func (s *Store) Open(ctx context.Context, lease time.Duration, label string) (backend.Grant, error) {
	if lease < time.Microsecond {
		return backend.Grant{}, s.wrapErr(fmt.Errorf("invalid lease %v: want at least 1µs", lease))
	}
	lease = lease.Truncate(time.Microsecond)
	if err := s.checkFormat(ctx); err != nil {
		return backend.Grant{}, err
	}
	s.checkWitness(ctx)
	id := rand.Text() // R3: 128 random bits
	err := s.query(ctx, s.mainPool, nil, "CALL simba_open(?, ?, ?)", id, lease.Microseconds(), strings.ToValidUTF8(label, "\uFFFD"))
	if err != nil {
		return backend.Grant{}, err
	}
	s.hasOpened.Store(true)
	s.lastLease.Store(lease.Microseconds())
	grant := backend.Grant{Session: id, Remaining: lease, MaxRenewInterval: withholding.MaxRenewInterval, NotDurable: s.notDurable()}
	if s.review(ctx, id) != nil {
		s.granting.Store(nil) // so the first acquisition tries again
	} else {
		grant.SinceLoss = s.loss(*s.lastOrigin.Load()).Since
	}
	return grant, nil
}

// Renew implements [backend.Driver].
//
// The revision can stay the same if the only change is a slightly greater token, because simba_renew
// rounds the sum of the tokens to a floating-point number. A session does not depend on that: it asks
// for the list after each win, and at least in every eighth renewal (R24b).
func (s *Store) Renew(ctx context.Context, session string, known uint64, full bool) (backend.Renewal, error) {
	var r backend.Renewal
	var remaining int64
	err := s.query(ctx, s.renewPool, func(result int, row sqlstore.Row) error {
		if result == 0 {
			return row.Scan(&remaining, &r.Revision)
		}
		var l backend.Lease
		err := row.Scan(&l.Name, &l.Token)
		r.Leases = append(r.Leases, l)
		return err
	}, "CALL simba_renew(?, ?, ?)", session, known, full)
	if err != nil {
		s.doubtServer()
		return backend.Renewal{}, err
	}
	if r.Revision == 0 {
		return backend.Renewal{}, backend.ErrExpired // R2
	}
	s.reviewIfDue(ctx, session)
	r.Remaining, r.NotDurable = sqlstore.Microseconds(remaining), s.notDurable()
	r.Complete = full || known != r.Revision
	return r, nil
}

// CloseSession implements [backend.Driver].
func (s *Store) CloseSession(ctx context.Context, session string) error {
	return s.query(ctx, s.mainPool, nil, "CALL simba_end(?, FALSE)", session)
}
