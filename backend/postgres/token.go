package postgres

import (
	"context"
	"fmt"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/sqlstore"
)

var _ backend.TokenRaiser = (*Store)(nil)

const greatestTokenSQL = `SELECT greatest(f.token, (SELECT max(token) FROM %[1]s.lease)) FROM %[1]s.forgotten f`

// raiseTokensSQL also changes the rows of free names, because only a new row starts at the floor.
const raiseTokensSQL = `WITH raised AS (
	UPDATE %[1]s.lease l SET token = $1 WHERE l.token < $1 AND (l.free OR NOT EXISTS (
		SELECT FROM %[1]s.session s WHERE s.id = l.session AND s.expires_at > clock_timestamp()))
) UPDATE %[1]s.forgotten SET token = greatest(token, $1)`

// GreatestToken implements [backend.TokenRaiser].
func (s *Store) GreatestToken(ctx context.Context) (uint64, error) {
	var token int64
	scan := func(row sqlstore.Row) error { return row.Scan(&token) }
	_, err := s.query(ctx, s.mainPool, scan, fmt.Sprintf(greatestTokenSQL, s.options.quotedSchema())+s.primaryClause())
	return uint64(token), err
}

// RaiseTokens implements [backend.TokenRaiser].
func (s *Store) RaiseTokens(ctx context.Context, floor uint64) error {
	if err := sqlstore.CheckFloor(floor); err != nil {
		return s.wrapErr(err)
	}
	_, err := s.query(ctx, s.mainPool, nil, fmt.Sprintf(raiseTokensSQL, s.options.quotedSchema()), int64(floor))
	return err
}
