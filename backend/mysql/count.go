package mysql

import (
	"context"
	"database/sql/driver"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/sqlstore"
)

var _ backend.CountingStore = (*Store)(nil)

// Count implements [backend.CountingStore]. The batch is one transaction. The error matches
// [backend.ErrNoCounts] before the migration, and if the user lacks the privileges to count.
func (s *Store) Count(ctx context.Context, counts []backend.Count) ([]backend.CountResult, error) {
	if err := s.countDenial.Err(); err != nil {
		return nil, err
	}
	if err := s.checkCountRevision(ctx); err != nil {
		return nil, err
	}
	var results []backend.CountResult
	err := s.call(ctx, s.mainPool, func(ctx context.Context) (isFinal bool, err error) {
		results, err = s.countOnce(ctx, counts)
		mayHaveCounted := hasEnded(err) && !errors.Is(err, driver.ErrBadConn) // with that error, nothing was sent
		return mayHaveCounted && !sqlstore.MayRepeat(counts), err
	})
	switch {
	case errors.Is(err, ErrPrivilege):
		return nil, s.countDenial.Record(ctx, err, s.database, "GRANT SELECT, INSERT, UPDATE, DELETE ON simba_rate_tally TO <user>, "+
			"and EXECUTE on the procedures whose names begin with simba_rate_tally")
	case errors.Is(err, ErrNoSchema):
		return nil, s.countDenial.Record(ctx, err, s.database, "run simba migrate")
	}
	return results, err
}

// countOnce is one attempt of Count.
func (s *Store) countOnce(ctx context.Context, counts []backend.Count) ([]backend.CountResult, error) {
	rows := make(map[string]backend.CountResult, len(counts))
	scan := func(_ int, row sqlstore.Row) error {
		var key string
		var counted, used, elapsed, left int64
		err := row.Scan(&key, &counted, &used, &elapsed, &left)
		rows[key] = backend.CountResult{Counted: counted, Tally: sqlstore.Tally(used, elapsed, left)}
		return err
	}
	var err error
	if c, ifNew := counts[0], counts[0].Apply(backend.Tally{}); len(counts) == 1 && ifNew.Counted > 0 {
		rows[c.Key] = ifNew
		_, err = queryOnce(ctx, s.mainPool, scan, "CALL simba_rate_tally_count_one(?, ?, ?, ?, ?, ?, ?, ?)",
			rand.Int64(), c.Key, c.Calls, c.Size, c.Step.Nanoseconds(), c.Burst, c.Within.Nanoseconds(), ifNew.Counted)
	} else {
		hasRefunds := slices.ContainsFunc(counts, func(c backend.Count) bool { return c.Calls < 0 })
		_, err = queryOnce(ctx, s.mainPool, scan, "CALL simba_rate_tally_count(?, ?, ?)", rand.Int64(), encodeCounts(counts), hasRefunds)
	}
	if err != nil {
		return nil, err
	}
	results := make([]backend.CountResult, len(counts))
	for i, c := range counts {
		r := rows[c.Key]
		results[i] = backend.CountResult{Counted: r.Counted, Tally: r.After(0, c.Step)}
	}
	return results, nil
}

// countList has the columns of JSON_TABLE for the result of encodeCounts.
const countList = "'$[*]' COLUMNS (id " + keyType + " PATH '$[0]', calls BIGINT PATH '$[1]', size BIGINT PATH '$[2]', " +
	"step BIGINT PATH '$[3]', burst BIGINT PATH '$[4]', ahead BIGINT PATH '$[5]', if_new BIGINT PATH '$[6]')"

// encodeCounts returns a JSON array with an array for each count. That has its fields, with the times
// in nanoseconds, and the calls that it counts for a new key.
func encodeCounts(counts []backend.Count) string {
	var list []byte
	for _, c := range counts {
		list = fmt.Appendf(list, `,[%q,%d,%d,%d,%d,%d,%d]`, c.Key, c.Calls, c.Size, c.Step, c.Burst, c.Within, c.Apply(backend.Tally{}).Counted)
	}
	return "[" + string(list[min(1, len(list)):]) + "]"
}

// hasCountRevision reports whether the tables could count at the last check of their format.
func (s *Store) hasCountRevision() bool { return s.revision.Load() >= countRevision }

// checkCountRevision returns an error unless the tables can count. It notices a migration.
func (s *Store) checkCountRevision(ctx context.Context) error {
	if s.hasCountRevision() {
		return nil
	}
	err := s.checkFormat(ctx)
	if err == nil && !s.hasCountRevision() {
		err = s.wrapErr(sqlstore.ErrOldRevision)
	}
	return err
}

// listTalliesSQL is not a procedure, because the source of a copy may be read-only.
const listTalliesSQL = `SELECT name, used, {{utc}} - since, forget_at - GREATEST({{utc}}, since)
	FROM simba_rate_tally FORCE INDEX (PRIMARY) WHERE name > ? ORDER BY name LIMIT ?`

// ListTallies implements [backend.CountingStore].
func (s *Store) ListTallies(ctx context.Context, cursor string) (backend.TallyPage, error) {
	if err := s.checkCountRevision(ctx); err != nil {
		return backend.TallyPage{}, err
	}
	var page sqlstore.TallyPage
	if err := s.query(ctx, s.mainPool, scanRows(page.Scan), placeholders.Replace(listTalliesSQL), cursor, backend.MaxBatch); err != nil {
		if errors.Is(err, ErrNoSchema) {
			err = sqlstore.NoCounts(err)
		}
		return backend.TallyPage{}, err
	}
	return page.TallyPage, nil
}

// sweepTallies removes forgotten keys, unless the store cannot count.
func (s *Store) sweepTallies(ctx context.Context) (more bool, err error) {
	if !s.hasCountRevision() || s.countDenial.Err() != nil {
		return false, nil
	}
	err = s.query(ctx, s.mainPool, func(_ int, row sqlstore.Row) error { return row.Scan(&more) },
		"CALL simba_rate_tally_sweep(?)", backend.MaxBatch)
	if errors.Is(err, ErrPrivilege) || errors.Is(err, ErrNoSchema) {
		return false, nil
	}
	return more && err == nil, err
}
