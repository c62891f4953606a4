package sqlite

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
)

// serialConn is a connection that one call at a time may use. If the disk does not answer, that
// call blocks, and the calls behind it return in time.
type serialConn struct {
	store     *Store
	turn      chan struct{} // a semaphore of one: the call that has sent to it may use the connection
	fairLocks []*fairLock   // to acquire before a transaction, in this order

	// Only the call that has the turn may use these fields.
	conn         *conn     // nil until the first use, and after an error
	checkedUntil time.Time // until then, a transaction need not check that the file is still at its path
	lastToken    uint64    // the last token that a transaction has committed
}

// checkInterval is the time after which a transaction checks again that the file is still at its path.
const checkInterval = 5 * time.Millisecond

func newSerialConn(s *Store) *serialConn { return &serialConn{store: s, turn: make(chan struct{}, 1)} }

// use waits for the turn on the connection, runs f, and adds the path of the file to its error.
func (sc *serialConn) use(ctx context.Context, f func() error) error {
	if err := sc.acquire(ctx); err != nil {
		return sc.store.wrapErr(err)
	}
	defer sc.release()
	returned := false
	defer func() {
		if !returned { // f panicked, for example because of a damaged file: the connection's state is unknown
			sc.disconnect()
		}
	}()
	err := f()
	returned = true
	return sc.store.wrapErr(err)
}

// acquire waits for the turn. The caller must call release afterwards.
func (sc *serialConn) acquire(ctx context.Context) error {
	if err := sc.store.interrupted(ctx); err != nil {
		return err
	}
	select {
	case sc.turn <- struct{}{}:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("not done, because earlier calls of this process still wait for the file: %w", context.Cause(ctx))
	case <-sc.store.lifetime.Done():
		return ErrClosed
	}
}

// release lets the next call use the connection.
func (sc *serialConn) release() { <-sc.turn }

// disconnect closes the connection, which also rolls back its transaction. The next call connects again.
func (sc *serialConn) disconnect() error {
	if sc.conn == nil {
		return nil
	}
	c := sc.conn
	sc.conn = nil
	return c.close()
}

// connect makes sure that there is a connection to the file that the store uses.
func (sc *serialConn) connect(ctx context.Context) error {
	if sc.store.readOnly != nil {
		return sc.store.readOnly
	}
	if sc.conn != nil && sc.conn.files.same(sc.store.currentFiles()) {
		return nil
	}
	if err := sc.disconnect(); err != nil {
		return err
	}
	c, err := sc.store.reopenDatabase(ctx)
	sc.conn = c
	return err
}

// read waits for the turn and runs f. To see a consistent state, f must use only one statement.
func (sc *serialConn) read(ctx context.Context, f func(c *conn) error) error {
	return sc.use(ctx, func() error {
		if sc.store.readOnly != nil {
			return sc.store.readOnce(ctx, f)
		}
		if err := sc.connect(ctx); err != nil {
			return err
		}
		if err := sc.conn.files.checkUnchanged(sc.store.path); err != nil {
			return errors.Join(err, sc.disconnect())
		}
		return sc.store.retry(ctx, func() error { return f(sc.conn) })
	})
}

// tx is a transaction that holds the database's only write lock.
type tx struct {
	*conn
	environment
	time      actor.Instant // valid if clockRead
	clockRead bool
	token     uint64 // see nextToken
	micros    int64  // see wallMicros
}

// now returns the time of the transaction.
//
// It reads the clock under the write lock. A time from before the wait for the lock could be stale: a renewal
// could then revive a session that has expired meanwhile and whose leases now belong to other sessions.
//
// A process that is stopped after this point still holds the lock, so no other process can take a lease in the
// meantime. When the process goes on and commits, its writes are based on a time in the past, which is safe: a
// new deadline counts from that time, so it comes early and never late, and a session that had expired by that
// time stays expired.
func (t *tx) now() actor.Instant {
	if !t.clockRead {
		t.time, t.clockRead = t.clock.Now(), true
	}
	return t.time
}

// write waits for the turn and runs f in a transaction. If f returns an error, the transaction is rolled back,
// unless the error is [backend.ErrExpired]: f has then deleted the expired session, and write commits that.
// durable says that the writes must survive a crash of the machine.
func (sc *serialConn) write(ctx context.Context, durable bool, f func(t *tx) error) error {
	err := sc.use(ctx, func() error { return sc.writeInTurn(ctx, durable, f) })
	if errors.Is(err, ErrFull) {
		sc.store.relief.Sweep(ctx, sc.store.SweepNotes)
	}
	return err
}

// writeInTurn is write for a caller that already has the turn. It runs f again if f needs tokens to be reserved.
func (sc *serialConn) writeInTurn(ctx context.Context, durable bool, f func(t *tx) error) error {
	micros := int64(0)
	for {
		err := sc.transact(ctx, durable, func(t *tx) error {
			t.micros = micros
			return f(t)
		})
		if !errors.Is(err, errReserve) {
			return err
		}
		err = sc.transact(ctx, true, func(t *tx) error {
			micros = t.wallMicros()
			return t.reserveTokens()
		})
		if err != nil {
			return err
		}
		sc.conn.reserved = true
	}
}

func (sc *serialConn) transact(ctx context.Context, durable bool, f func(t *tx) error) error {
	if err := sc.connect(ctx); err != nil {
		return err
	}
	if err := sc.store.retry(ctx, func() error { return sc.conn.synchronous(durable) }); err != nil {
		return err
	}
	unlock, err := sc.begin(ctx)
	if err != nil {
		return err
	}
	defer unlock()
	t := &tx{conn: sc.conn, environment: sc.store.environment}
	err = f(t)
	if err != nil && !isExpired(err) {
		return errors.Join(err, sc.rollback())
	}
	if _, failed := sc.conn.exec("COMMIT"); failed != nil {
		return errors.Join(failed, sc.rollback())
	}
	sc.lastToken = max(sc.lastToken, t.token)
	sc.conn.paceCheckpoints(sc.store.path)
	return err
}

// begin begins a transaction with the write lock, in an order that is fair to other processes, and checks that
// the file is still at its path. The caller must call unlock after the transaction.
func (sc *serialConn) begin(ctx context.Context) (unlock func(), err error) {
	unlock, err = acquireFairLocks(ctx, sc.store, sc.fairLocks)
	if err != nil {
		return nil, err
	}
	if err = sc.store.retry(ctx, sc.beginImmediate); err == nil && time.Now().After(sc.checkedUntil) {
		// Checked under the lock, so that all users of the path see what the transaction writes.
		if err = sc.conn.files.checkUnchanged(sc.store.path); err != nil {
			err = errors.Join(err, sc.disconnect())
		}
		sc.checkedUntil = time.Now().Add(checkInterval)
	}
	if err != nil {
		unlock()
		return nil, err
	}
	return unlock, nil
}

// beginImmediate begins a transaction with the write lock, or returns a busy error.
func (sc *serialConn) beginImmediate() error {
	_, err := sc.conn.exec("BEGIN IMMEDIATE")
	if err != nil && !busy(err) {
		return errors.Join(err, sc.disconnect())
	}
	return err
}

// rollback rolls the transaction back. If that fails, for example because SQLite has already done so, the
// state of the connection is unknown, and rollback closes it.
func (sc *serialConn) rollback() error {
	if _, err := sc.conn.exec("ROLLBACK"); err != nil {
		return sc.disconnect()
	}
	return nil
}

func isExpired(err error) bool { return errors.Is(err, backend.ErrExpired) }
