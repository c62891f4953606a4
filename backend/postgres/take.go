package postgres

import (
	"context"
	"strings"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/sqlstore"
)

// takeLease makes the session $1 the owner of the lease $2, if the session $3 owns it with the token $4. It returns whether
// it has done that, and whether the session $1 is alive. An ended session takes nothing, because the lease would be free.
// It sets the search path for session_add, which has none of its own.
const takeLease = `WITH taken AS (
	UPDATE SCHEMA.lease l
	SET session = $1, token = greatest(l.token + 1, (date_part('epoch', clock_timestamp()) * 1000000::float8)::bigint)
	FROM SCHEMA.session s
	WHERE l.name = $2 AND l.session = $3 AND l.session <> $1 AND l.token = $4 AND NOT l.free AND s.id = $3 AND s.expires_at > clock_timestamp()
		AND EXISTS (SELECT FROM SCHEMA.session taker WHERE taker.id = $1 AND taker.expires_at > clock_timestamp())
	RETURNING l.name, set_config('search_path', 'pg_catalog', true))
	SELECT true, SCHEMA.session_add($1, ARRAY[taken.name]) FROM taken
	UNION ALL SELECT false, SCHEMA.session_alive($1) WHERE NOT EXISTS (SELECT FROM taken)`

// loseLease makes the next renewal of a session list its leases. It waits for a renewal that is not committed yet, and then returns
// the time until the session expires, in microseconds.
const loseLease = `UPDATE SCHEMA.session s SET revision = s.revision + 1 WHERE s.id = $1
	RETURNING least(s.lease, (date_part('epoch', s.expires_at - clock_timestamp()) * 1000000::float8)::bigint)`

// Take implements [backend.Taker].
func (s *Store) Take(ctx context.Context, session string, from backend.Holder) (taken bool, remaining time.Duration, err error) {
	var alive bool
	withSchema := func(sql string) string { return strings.ReplaceAll(sql, "SCHEMA", s.options.quotedSchema()) }
	repeated, err := s.query(ctx, s.mainPool, func(row sqlstore.Row) error { return row.Scan(&taken, &alive) },
		withSchema(takeLease), session, from.Name, from.Session, int64(from.Token))
	if err == nil && repeated && !taken { // the first statement may have taken the lease
		var now []backend.Holder
		if now, err = s.Inspect(ctx, []string{from.Name}); err == nil {
			taken = now[0].Session == session
		}
	}
	switch {
	case err != nil:
		return false, 0, err
	case !alive:
		return false, 0, backend.ErrExpired
	case !taken:
		return false, 0, nil
	}
	s.notifier.notify([]string{from.Name}) // for observers
	var micros int64
	_, err = s.query(ctx, s.mainPool, func(row sqlstore.Row) error { return row.Scan(&micros) }, withSchema(loseLease), from.Session)
	return err == nil, sqlstore.Microseconds(micros), err
}
