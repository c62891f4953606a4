package mysql

import (
	"context"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/sqlstore"
)

var _ backend.TokenRaiser = (*Store)(nil)

const greatestTokenSQL = `SELECT GREATEST(f.token, (SELECT COALESCE(MAX(token), 0) FROM simba_lease)) FROM simba_floor f`

// raiseTokensSQL also changes the rows of free names, because only a new row starts at the floor.
const raiseTokensSQL = `UPDATE simba_floor f LEFT JOIN simba_lease l ON l.released OR NOT EXISTS (
	SELECT 1 FROM simba_session s WHERE s.id = l.session AND s.expires_at > {{now}})
SET f.token = GREATEST(f.token, ?), l.token = GREATEST(l.token, ?)`

// GreatestToken implements [backend.TokenRaiser].
func (s *Store) GreatestToken(ctx context.Context) (uint64, error) {
	var token uint64
	err := s.query(ctx, s.mainPool, func(_ int, row sqlstore.Row) error { return row.Scan(&token) }, greatestTokenSQL)
	return token, err
}

// RaiseTokens implements [backend.TokenRaiser].
func (s *Store) RaiseTokens(ctx context.Context, floor uint64) error {
	if err := sqlstore.CheckFloor(floor); err != nil {
		return s.wrapErr(err)
	}
	if err := s.checkFormat(ctx); err != nil { // read_only does not stop a user with SUPER
		return err
	}
	return s.query(ctx, s.mainPool, nil, placeholders.Replace(raiseTokensSQL), floor, floor)
}
