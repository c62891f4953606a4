package mysql

import (
	"context"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/sqlstore"
)

// takeSQL takes a lease from a session that owns it with exactly this token.
const takeSQL = `UPDATE simba_lease SET session = ?, token = GREATEST(token + 1, {{now}})
WHERE name = ? AND session = ? AND token = ? AND NOT released
	AND (SELECT COUNT(*) FROM simba_session WHERE id IN (?, ?) AND expires_at > {{now}}) = 2 AND ` + isWritable

// takenSQL returns whether a session owns a lease, and when another session expires. A renewal of that session which still lists
// the lease has set this time already. Without the conversion, MySQL 8.0.19 cannot compare the names.
const takenSQL = `SELECT COALESCE(l.session = ? AND NOT l.released, FALSE), COALESCE(o.expires_at - {{now}}, 0), s.id IS NOT NULL, ` + isWritable + `
FROM (SELECT CONVERT(? USING ascii) COLLATE ascii_bin AS name) n LEFT JOIN simba_lease l ON l.name = n.name
	LEFT JOIN simba_session o ON o.id = ? LEFT JOIN simba_session s ON s.id = ? AND s.expires_at > {{now}}`

// Take implements [backend.Taker].
func (s *Store) Take(ctx context.Context, session string, from backend.Holder) (taken bool, remaining time.Duration, err error) {
	if session == from.Session {
		return false, 0, nil
	}
	err = s.query(ctx, s.mainPool, nil, placeholders.Replace(takeSQL), session, from.Name, from.Session, int64(from.Token), session, from.Session)
	if err != nil {
		return false, 0, err
	}
	var micros int64
	alive := false
	err = s.query(ctx, s.mainPool, func(_ int, row sqlstore.Row) error {
		var writable bool
		if err := row.Scan(&taken, &micros, &alive, &writable); err != nil || writable {
			return err
		}
		return ErrReadOnly
	}, placeholders.Replace(takenSQL), session, from.Name, from.Session, session)
	if err == nil && taken { // possibly by an earlier attempt
		err = s.query(ctx, s.mainPool, nil, confirmSQL+" ?", session)
	}
	switch {
	case err != nil:
		return false, 0, err
	case !alive:
		return false, 0, backend.ErrExpired
	case !taken:
		return false, 0, nil
	}
	return true, sqlstore.Microseconds(micros), nil
}
