package summary

import (
	"cmp"
	"errors"
	"slices"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/job/notestore"
)

// Recovery is the success of a task that has a [job.Summary] only while it fails. The summarizer writes
// it only if it ends the failure of an earlier leader, so a healthy task costs no write.
type Recovery job.Summary

// recoveries is the part of the summarizer that looks for those failures.
//
// Invariant: a success waits for a whole period, unless the client closes, because the last leader
// may be slow to write its failure. The timer runs while one waits.
type recoveries struct {
	notestore.Env
	young, old []Recovery
	timer      actor.Timer
	reading    map[uint64][]Recovery // by the ID of the call
	lastID     uint64
}

type checkRecoveries struct{}

func (r *recoveries) add(ctx actor.Context, successes ...Recovery) {
	r.young = append(r.young, successes...)
	if r.timer == nil && len(r.young)+len(r.old) > 0 {
		r.timer = ctx.After(r.Timeout, checkRecoveries{})
	}
}

// endPeriod checks the successes that have waited for long enough.
func (r *recoveries) endPeriod(ctx actor.Context) {
	r.read(ctx, r.old)
	r.old, r.young, r.timer = r.young, nil, nil
	r.add(ctx)
}

func (r *recoveries) flush(ctx actor.Context) {
	r.read(ctx, slices.Concat(r.old, r.young))
	r.old, r.young = nil, nil
}

func (r *recoveries) read(ctx actor.Context, successes []Recovery) {
	// A call has each name once, for its last term.
	slices.SortFunc(successes, func(a, b Recovery) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(b.Token, a.Token))
	})
	successes = slices.CompactFunc(successes, func(a, b Recovery) bool { return a.Name == b.Name })
	for batch := range slices.Chunk(successes, backend.MaxBatch) {
		r.lastID++
		r.reading[r.lastID] = batch
		request := &backend.ReadNotesRequest{Call: backend.Call{ID: r.lastID, ReplyTo: ctx.Self(), Timeout: r.Timeout}}
		for _, success := range batch {
			request.Names = append(request.Names, job.SummaryName(success.Name))
		}
		ctx.Send(r.Store, request)
	}
}

// answered returns the successes that must be written.
func (r *recoveries) answered(ctx actor.Context, m *backend.ReadNotesAnswer) (writes []job.Summary) {
	batch := r.reading[m.ID]
	delete(r.reading, m.ID)
	if m.Err != nil {
		if !errors.Is(m.Err, backend.ErrNoExtendedNotes) {
			r.add(ctx, batch...)
		}
		return nil
	}
	for i, success := range batch {
		if stored, _ := job.ParseSummary(m.Entries[i].Note.Text); stored.IsFailingTask() && stored.Token < success.Token {
			success.Success = max(success.Success, stored.Failure) // that leader's clock may be ahead
			writes = append(writes, job.Summary(success))
		}
	}
	return writes
}
