package pgtest

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/jackc/pgx/v5"
)

// A fingerprint has a hash of each table and sequence. It does not depend on how a restoration
// works, so it notices a schema that the restoration does not handle.
type fingerprint struct {
	names  []string
	query  string   // returns a hash for each name
	hashes []string // after the migration
}

// selectHashed includes the tables of extensions, which are not restored. It omits materialized
// views, because a refresh may rightly give them different rows. Hashing a large table would take
// too long, so it only counts those rows.
const selectHashed = `SELECT c.oid::regclass::text, CASE
		WHEN relkind = 'S' THEN format('(SELECT concat(last_value, is_called) FROM %s)', c.oid::regclass)
		WHEN pg_table_size(c.oid) > 20e6 THEN format('(SELECT count(*)::text FROM ONLY %s)', c.oid::regclass)
		ELSE format('(SELECT concat_ws('' '', count(*), sum(hashtext((t.*)::text))) FROM ONLY %s t)', c.oid::regclass) END
	FROM pg_class c WHERE c.oid >= 16384 AND relpersistence <> 't' AND relkind IN ('r', 'S')
		AND has_table_privilege(c.oid, 'SELECT') AND has_schema_privilege(relnamespace, 'USAGE')
	UNION ALL SELECT 'the large objects', '(SELECT concat(sum(oid::bigint)) FROM pg_largeobject_metadata)'`

func (s *snapshot) takeFingerprint(ctx context.Context) (err error) {
	var name, hash string
	var hashes []string
	rows, _ := s.conn.Query(ctx, selectHashed)
	_, err = pgx.ForEachRow(rows, []any{&name, &hash}, func() error {
		s.fingerprint.names, hashes = append(s.fingerprint.names, name), append(hashes, hash)
		return nil
	})
	if err != nil {
		return err
	}
	s.fingerprint.query = "SELECT unnest(ARRAY[" + strings.Join(hashes, ", ") + "]::text[])"
	s.fingerprint.hashes, err = s.texts(ctx, s.fingerprint.query)
	return err
}

// reset restores the database for a case. It verifies the first cases, and then fewer and fewer.
func (s *snapshot) reset(ctx context.Context) error {
	s.cases++
	if isPowerOfTwo := s.cases&(s.cases-1) == 0; isPowerOfTwo {
		return s.restoreAndVerify(ctx)
	}
	return s.restore(ctx)
}

// restoreAndVerify sets s.leak if the restored database differs from that after the migration.
func (s *snapshot) restoreAndVerify(ctx context.Context) error {
	if err := s.restore(ctx); err != nil {
		return err
	}
	// The transaction undoes s.first, which lets the owner see all rows.
	if err := s.execute(ctx, "BEGIN", s.first); err != nil {
		return errors.Join(err, s.execute(ctx, "ROLLBACK"))
	}
	hashes, err := s.texts(ctx, s.fingerprint.query)
	var differing []string
	for i, hash := range hashes {
		if hash != s.fingerprint.hashes[i] {
			differing = append(differing, s.fingerprint.names[i])
		}
	}
	if len(differing) > 0 && s.leak == nil {
		s.leak = fmt.Errorf("a case can see what an earlier one has written, because Reset has not restored %s; "+
			"remove from the migration what writes there, such as an event trigger or an extension", strings.Join(differing, ", "))
	}
	return errors.Join(err, s.execute(ctx, "ROLLBACK"))
}
