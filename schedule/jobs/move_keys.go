package jobs

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/job"
)

// MoveKeysOptions are the options of [Operator.MoveKeys].
type MoveKeysOptions struct {
	DryRun bool // only count the records
	// Progress is called after each batch with the number of records so far, on the caller's
	// goroutine. It may be nil.
	Progress func(moved int)
}

// MoveKeys moves the keys of Once that v0.17 and earlier releases have stored among the records of
// jobs, where they slow down each list of those records. simba migrate calls it. It returns the
// number of moved records, even after an error.
//
// Each key stays complete at all times. So it is safe to interrupt, to repeat, and to run beside
// any process. With nothing to move, it costs about as much as [Operator.List], and only reads.
// It has no effect on a store that ignores [backend.NoteWrite.Unlisted].
func (o *Operator) MoveKeys(ctx context.Context, opts MoveKeysOptions) (moved int, err error) {
	m := &keyMover{MoveKeysOptions: opts, operator: o}
	defer m.close(ctx)
	err = o.read(ctx, nil, func(r reader) error { return m.run(ctx, r) })
	return m.moved, err
}

// keyMover is one call of MoveKeys.
type keyMover struct {
	MoveKeysOptions
	operator *Operator
	session  *session // nil until there is a record to move
	moved    int
}

func (m *keyMover) close(ctx context.Context) {
	if m.session != nil {
		closeClient(ctx, m.session.client)
	}
}

func (m *keyMover) run(ctx context.Context, r reader) error {
	buckets := make(map[string]bool)
	err := r.pages(ctx, backend.NoteQuery{Permanent: true}, func(page []backend.NoteEntry) error {
		var keys []string
		for _, e := range withoutRepetitions(page) {
			if isPermanentKey(e) {
				keys = append(keys, e.Name)
			} else if isFilledBucket(e) {
				buckets[e.Name] = true
			}
		}
		return m.move(ctx, keys)
	})
	if err != nil {
		return err
	}
	return m.move(ctx, spareBuckets(buckets))
}

// spareBuckets returns all buckets except the first of each name, which stays listed because the
// name may have no summary. Calls that run at the same time agree on the first.
func spareBuckets(buckets map[string]bool) []string {
	revealed := make(map[string]bool)
	return slices.DeleteFunc(slices.Sorted(maps.Keys(buckets)), func(lease string) bool {
		name, _ := job.Stem(lease)
		stays := job.IsBucketName(lease, name) && !revealed[name]
		revealed[name] = revealed[name] || stays
		return stays
	})
}

// isPermanentKey reports whether e is the record of a key that was completed without Keep.
func isPermanentKey(e backend.NoteEntry) bool {
	_, isComplete := job.ParseCompletion(e.Note.Text)
	return isComplete && e.Remaining == 0 && job.HasRole(e.Name, job.KeyInfix)
}

// isFilledBucket reports whether e is a bucket with keys.
func isFilledBucket(e backend.NoteEntry) bool {
	return e.Note.Text != "" && job.IsBucket(e.Note.Text) && job.HasRole(e.Name, job.BucketInfix)
}

func (m *keyMover) move(ctx context.Context, leases []string) error {
	for batch := range slices.Chunk(leases, locksPerBatch) {
		if !m.DryRun {
			if err := m.unlist(ctx, batch); err != nil {
				return err
			}
		}
		if m.moved += len(batch); m.Progress != nil {
			m.Progress(m.moved)
		}
	}
	return nil
}

// unlist writes notes again as unlisted ones. It reads them under their locks, because a key may
// have been forgotten since the list, or completed again with Keep.
func (m *keyMover) unlist(ctx context.Context, leases []string) error {
	if m.session == nil {
		s, err := m.operator.openSession(ctx)
		if err != nil {
			return err
		}
		m.session = s
	}
	name, _ := job.Stem(leases[0])
	locks, err := m.session.lockAll(ctx, name, leases...)
	if err != nil {
		return err
	}
	terms := locks.Terms()
	tokens := make(map[string]uint64, len(terms))
	for _, t := range terms {
		tokens[t.Name()] = t.Token()
	}
	entries, err := m.session.entries(ctx, leases)
	var writes []backend.NoteWrite
	for _, e := range entries {
		if isPermanentKey(e) || isFilledBucket(e) {
			lease := backend.Lease{Name: e.Name, Token: tokens[e.Name]}
			note := backend.Note{Version: e.Note.Version + 1, Text: e.Note.Text}
			writes = append(writes, backend.NoteWrite{Lease: lease, Note: note, Unlisted: true})
		}
	}
	var results []backend.NoteResult
	if len(writes) > 0 {
		results, err = m.session.write(ctx, terms[0].Session(), writes)
	}
	if i := slices.IndexFunc(results, func(r backend.NoteResult) bool { return !r.Held }); i >= 0 {
		err = fmt.Errorf("simba: the lease %q was lost before its record was moved", writes[i].Lease.Name)
	}
	return cmp.Or(err, release(ctx, locks))
}
