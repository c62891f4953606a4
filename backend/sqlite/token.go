package sqlite

import (
	"context"
	"errors"
	"fmt"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/sqlstore"
)

// maxToken is the greatest token; floating-point numbers represent all integers up to it.
const maxToken = backend.MaxToken

// reserveAhead is how many tokens are reserved at a time. New tokens follow the wall clock in microseconds, so a
// reservation lasts for a tenth of a second.
const reserveAhead = 100_000

// minReserved is how many tokens are reserved at least, also if tokens are ahead of the wall clock. It is small, because each new
// connection skips the reserved tokens. Many short processes would otherwise move tokens far ahead of the clock.
const minReserved = 1000

// errReserve says that a transaction needs a token, and that there is none which is reserved. The transaction must then
// be repeated after tx.reserveTokens.
var errReserve = errors.New("no token is reserved")

// nextToken returns the token for all leases that the transaction gives. It is greater than every token before (R19),
// and not below the wall clock, so that tokens rise even after the file was lost.
//
// Tokens must rise even if a crash of the machine undoes the last transactions, because the protected resource may have
// seen their tokens. Waiting for the disk at each acquisition would make it ten times slower. Instead, the store waits
// for the disk only when it reserves tokens, about ten times a second. After a crash, all processes have new
// connections, and the first token of each connection is above all that were reserved.
//
// A snapshot of a virtual machine with its disk is consistent, but tokens go back with it, as far as
// the wall clock does.
func (t *tx) nextToken() (uint64, error) {
	if t.token > 0 {
		return t.token, nil
	}
	var token, reserved uint64
	err := t.query(func(r row) { token, reserved = uint64(r.number(0)), uint64(r.number(1)) }, nextToken, t.wallMicros())
	switch {
	case err != nil:
		return 0, err
	case token > maxToken:
		return 0, fmt.Errorf("the next token would be %d, above the maximum of %d: the wall clock is, or was, far in the future", token, uint64(maxToken))
	case !t.reserved || token > reserved:
		return 0, errReserve
	}
	t.token = token
	return token, nil
}

// reserveTokens reserves the next tokens. Its transaction must be durable.
func (t *tx) reserveTokens() error {
	var last, reserved int64
	if err := t.query(func(r row) { last, reserved = r.number(0), r.number(1) }, selectTokens); err != nil {
		return err
	}
	if !t.reserved {
		last = reserved // a crash may have undone transactions that used these tokens
	}
	_, err := t.exec(reserveTokens, last, min(max(last+minReserved, t.wallMicros()+reserveAhead), maxToken))
	return err
}

// wallMicros returns the wall clock in microseconds since 1970. If tokens were reserved for this transaction, that is the time
// of the reservation: the wait for the lock in between may have been longer than the reservation lasts.
func (t *tx) wallMicros() int64 {
	if t.micros == 0 {
		t.micros = max(0, t.wall().UnixMicro())
	}
	return t.micros
}

var _ backend.TokenRaiser = (*Store)(nil)

// GreatestToken implements [backend.TokenRaiser].
func (s *Store) GreatestToken(ctx context.Context) (token uint64, err error) {
	err = s.reader.read(ctx, func(c *conn) error {
		return c.query(func(r row) { token = uint64(r.number(0)) }, selectTokens)
	})
	return token, err
}

// RaiseTokens implements [backend.TokenRaiser].
func (s *Store) RaiseTokens(ctx context.Context, floor uint64) error {
	if err := sqlstore.CheckFloor(floor); err != nil {
		return s.wrapErr(err)
	}
	return s.writer.write(ctx, true, func(t *tx) error {
		_, err := t.exec(raiseTokens, int64(floor))
		return err
	})
}
