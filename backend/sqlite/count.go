package sqlite

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/simba-go/simba/backend"
)

var _ backend.CountingStore = (*Store)(nil)

// The statements for the keys of rate limits.
const (
	// selectTallies selects the tallies of the keys in a JSON array, with their indexes in the array.
	selectTallies = `SELECT t.used, t.elapsed, t.written, t.expires, j.key
		FROM json_each(?) j CROSS JOIN tallies t ON t.name = j.value`

	// selectTallyPage selects up to a number of tallies whose keys follow a given one.
	selectTallyPage = `SELECT used, elapsed, written, expires, name FROM tallies WHERE name > ? ORDER BY name LIMIT ?`

	putTally = `INSERT INTO tallies (name, used, elapsed, written, expires) VALUES (?1, ?2, ?3, ?4, ?5)
		ON CONFLICT (name) DO UPDATE SET used = ?2, elapsed = ?3, written = ?4, expires = ?5`
	deleteTally = `DELETE FROM tallies WHERE name = ?`

	// deleteForgottenTallies deletes up to a number of tallies that have expired by a time.
	deleteForgottenTallies = `DELETE FROM tallies WHERE name IN (
		SELECT name FROM tallies INDEXED BY expiring_tallies WHERE expires <= ? LIMIT ?)`
)

// errNoTallies is the error for a file of revision 2.
var errNoTallies = backend.NewError(backend.ErrNoCounts, "the file has no table for the counts of rate limits; run simba migrate")

func lacksTallies(err error) bool {
	return code(err) == codeError && strings.Contains(err.Error(), "no such table: tallies")
}

// storedTally is a row of the table tallies.
type storedTally struct {
	backend.Tally
	written int64 // the wall clock in nanoseconds
}

// scanTally reads the first four columns of a row.
func scanTally(r row) storedTally {
	t := backend.Tally{Used: r.number(0), Elapsed: time.Duration(r.number(1)), Left: time.Duration(r.number(3) - r.number(2))}
	return storedTally{t, r.number(2)}
}

func (t storedTally) age(now int64) time.Duration { return time.Duration(max(0, now-t.written)) }

// countPlan is the outcome of a batch that has not been written yet.
type countPlan struct {
	now     int64 // the wall clock in nanoseconds
	results []backend.CountResult
	changed []int // the indexes of the results to write
}

// Count implements [backend.CountingStore]. The batch is one transaction. If it changes nothing, it
// does not take the write lock.
func (s *Store) Count(ctx context.Context, counts []backend.Count) ([]backend.CountResult, error) {
	var plan countPlan
	err := s.reader.read(ctx, func(c *conn) (err error) {
		plan, err = s.planCounts(c, counts)
		return err
	})
	if err == nil && len(plan.changed) > 0 {
		err = s.writer.write(ctx, slices.ContainsFunc(counts, backend.Count.MustLast), func(t *tx) (err error) {
			if plan, err = s.planCounts(t.conn, counts); err != nil {
				return err
			}
			return t.writeTallies(counts, plan)
		})
	}
	if lacksTallies(err) {
		err = s.wrapErr(errNoTallies)
	}
	if err != nil {
		return nil, err
	}
	return plan.results, nil
}

// planCounts applies counts to the stored tallies, and writes nothing.
func (s *Store) planCounts(c *conn, counts []backend.Count) (countPlan, error) {
	keys, stored := make([]string, len(counts)), make([]storedTally, len(counts))
	for i, count := range counts {
		keys[i] = count.Key
	}
	array := `["` + strings.Join(keys, `","`) + `"]` // valid keys need no escapes
	if err := c.query(func(r row) { stored[r.number(4)] = scanTally(r) }, selectTallies, array); err != nil {
		return countPlan{}, err
	}
	// The time follows the query, so a row from the future means that the clock was set back.
	plan := countPlan{now: s.wall().UnixNano(), results: make([]backend.CountResult, len(counts))}
	for i, count := range counts {
		old := stored[i]
		plan.results[i] = count.Apply(old.After(old.age(plan.now), count.Step))
		if plan.results[i].Counted != 0 || plan.now < old.written {
			plan.changed = append(plan.changed, i)
		}
	}
	return plan, nil
}

func (t *tx) writeTallies(counts []backend.Count, plan countPlan) (err error) {
	for _, i := range plan.changed {
		if key, r := counts[i].Key, plan.results[i]; r.Used == 0 {
			_, err = t.exec(deleteTally, key)
		} else {
			_, err = t.exec(putTally, key, r.Used, int64(r.Elapsed), plan.now, plan.now+int64(r.Left))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// ListTallies implements [backend.CountingStore]. Pages are in the byte order of keys.
func (s *Store) ListTallies(ctx context.Context, cursor string) (page backend.TallyPage, err error) {
	err = s.reader.read(ctx, func(c *conn) error {
		page = backend.TallyPage{Tallies: make(map[string]backend.Tally)}
		now, rows := s.wall().UnixNano(), 0
		return c.query(func(r row) {
			t, key := scanTally(r), r.text(4)
			if age := t.age(now); age < t.Left {
				page.Tallies[key] = backend.Tally{Used: t.Used, Elapsed: t.Elapsed + age, Left: t.Left - age}
			}
			if rows++; rows == backend.MaxBatch {
				page.Next = key
			}
		}, selectTallyPage, cursor, int64(backend.MaxBatch))
	})
	if lacksTallies(err) {
		err = s.wrapErr(errNoTallies)
	}
	if err != nil {
		return backend.TallyPage{}, err
	}
	return page, nil
}

// sweepTallies removes up to [backend.MaxBatch] forgotten keys, and returns their number.
func (t *tx) sweepTallies() (int64, error) {
	n, err := t.exec(deleteForgottenTallies, t.wall().UnixNano(), int64(backend.MaxBatch))
	if lacksTallies(err) {
		return 0, nil
	}
	return n, err
}
