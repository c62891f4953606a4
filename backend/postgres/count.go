package postgres

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/sqlstore"
)

var _ backend.CountingStore = (*Store)(nil)

// Count implements [backend.CountingStore]. The batch is one transaction. The error matches
// [backend.ErrNoCounts] before the migration, and if the user may not write the table rate_tally.
func (s *Store) Count(ctx context.Context, counts []backend.Count) ([]backend.CountResult, error) {
	if err := s.countDenial.Err(); err != nil {
		return nil, err
	}
	if err := s.checkCountRevision(ctx); err != nil {
		return nil, err
	}
	var results []backend.CountResult
	scan := func(row sqlstore.Row) error {
		var numbers []int64
		err := row.Scan(&numbers)
		for n := range slices.Chunk(numbers, 4) {
			results = append(results, backend.CountResult{Counted: n[0], Tally: sqlstore.Tally(n[1], n[2], n[3])})
		}
		return err
	}
	sql := "SELECT " + s.options.quotedSchema() + ".rate_tally_count($1, $2, $3)" + s.primaryClause()
	args := countArguments(counts)
	err := s.withRetry(ctx, func(ctx context.Context, isRetry bool) error {
		err := s.mainPool.query(ctx, isRetry, scan, sql, args...)
		if ended, ok := errors.AsType[*retryableError](err); ok && !isReadOnly(err) && !sqlstore.MayRepeat(counts) {
			return fmt.Errorf("no answer, because the connection has ended: %w", ended.error)
		}
		return err
	})
	switch {
	case err == nil:
		return results, nil
	case errors.Is(err, ErrPrivilege):
		advice := fmt.Sprintf("GRANT SELECT, INSERT, UPDATE, DELETE ON %[1]s.rate_tally TO <user>; "+
			"GRANT EXECUTE ON ALL FUNCTIONS IN SCHEMA %[1]s TO <user>", s.options.schema())
		err = s.countDenial.Record(ctx, err, s.database, advice)
	case errors.Is(err, ErrNoSchema):
		err = s.countDenial.Record(ctx, err, s.database, "run simba migrate")
	}
	return nil, err
}

// countArguments returns the arguments of rate_tally_count: the keys, five numbers for each of them,
// and whether the commit must be durable.
func countArguments(counts []backend.Count) []any {
	keys, numbers := make([]string, 0, len(counts)), make([]int64, 0, 5*len(counts))
	for _, c := range counts {
		keys = append(keys, c.Key)
		numbers = append(numbers, c.Calls, c.Size, c.Step.Nanoseconds(), c.Burst, c.Within.Nanoseconds())
	}
	return []any{keys, numbers, slices.ContainsFunc(counts, backend.Count.MustLast)}
}

// hasCountRevision reports whether the tables could count at the last check of their format.
func (s *Store) hasCountRevision() bool { return s.accepted.Load().revision >= countRevision }

// checkCountRevision returns an error unless the tables can count. It notices a migration.
func (s *Store) checkCountRevision(ctx context.Context) error {
	if s.hasCountRevision() {
		return nil
	}
	err := s.withRetry(ctx, s.checkFormat)
	if err == nil && !s.hasCountRevision() {
		err = s.wrapErr(sqlstore.ErrOldRevision)
	}
	return err
}

const listTallies = `SELECT * FROM (
	SELECT key, used, t - since, forget_at - greatest(t, since)
	FROM {{schema}}.rate_tally, (SELECT (date_part('epoch', clock_timestamp()) * 1000000::float8)::bigint) AS clock (t)
	WHERE key > $1 ORDER BY key LIMIT $2) AS page`

// ListTallies implements [backend.CountingStore].
func (s *Store) ListTallies(ctx context.Context, cursor string) (backend.TallyPage, error) {
	if err := s.checkCountRevision(ctx); err != nil {
		return backend.TallyPage{}, err
	}
	var page sqlstore.TallyPage
	sql := s.options.expand(listTallies) + s.primaryClause() + " ORDER BY key"
	if _, err := s.query(ctx, s.mainPool, page.Scan, sql, validText(cursor), backend.MaxBatch); err != nil {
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
	err = s.call(ctx, s.mainPool, func(row sqlstore.Row) error { return row.Scan(&more) }, "rate_tally_sweep($1)", sweepBatch)
	if errors.Is(err, ErrPrivilege) || errors.Is(err, ErrNoSchema) {
		return false, nil
	}
	return more && err == nil, err
}

// missingCountGrants has a row if the user lacks privileges on the table rate_tally.
const missingCountGrants = `SELECT string_agg(p, ', ') || ' ON ' || format('%I.%I', n.nspname, c.relname)
	FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace, unnest('{SELECT,INSERT,UPDATE,DELETE}'::text[]) p
	WHERE n.nspname = $1 AND c.relname = 'rate_tally' AND NOT has_table_privilege(c.oid, p) GROUP BY n.nspname, c.relname`

// diagnoseCounts returns a finding if the store cannot count.
func (s *Store) diagnoseCounts(ctx context.Context) ([]backend.Finding, error) {
	if err := s.checkCountRevision(ctx); errors.Is(err, backend.ErrNoCounts) {
		return sqlstore.CountFindings(true, nil), nil
	} else if err != nil {
		return nil, err
	}
	var missing []string
	_, err := s.query(ctx, s.mainPool, func(row sqlstore.Row) error {
		missing = []string{""}
		return row.Scan(&missing[0])
	}, missingCountGrants, s.options.schema())
	return sqlstore.CountFindings(false, missing), err
}
