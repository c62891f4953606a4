package jobs

import (
	"context"
	"fmt"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/job/checkpoint"
)

// HasUnfinishedCopy reports whether a [Copy] to the store has begun, and has not verified all records.
// Finished work can run again on such a store. So [simba.Open] refuses it.
//
// Repeat the copy. To accept the store as it is, [Operator.Forget] the name "simba.copy".
func (o *Operator) HasUnfinishedCopy(ctx context.Context) (unfinished bool, err error) {
	err = o.read(ctx, nil, func(r reader) error {
		mark, err := r.copyMark(ctx)
		unfinished = mark.Text != ""
		return err
	})
	return unfinished, err
}

// copyMark returns the note of [job.CopyName].
func (r reader) copyMark(ctx context.Context) (backend.Note, error) {
	found, err := r.notes(ctx, job.CopyName)
	return found[job.CopyName], err
}

func isCopyMark(e backend.NoteEntry) bool { return e.Name == job.CopyName }

// readMarks refuses a source that is the target of an unfinished copy, and notes whether the target is one.
func (c *copier) readMarks(ctx context.Context) error {
	mark, err := c.target.copyMark(ctx)
	if err != nil {
		return atTarget(err)
	}
	c.result.Unfinished = mark.Text != ""
	if mark, err = c.source.copyMark(ctx); err != nil {
		return atSource(err)
	}
	c.sourceIsMarked = mark.Text != ""
	if c.sourceIsMarked && !c.Unchecked {
		return c.refuse(errorf(ErrInvalid, "the source is incomplete, because the copy that wrote it has not finished; "+
			"repeat that copy, or accept the loss with: simba jobs forget %s --store SOURCE", job.CopyName))
	}
	return nil
}

// setMark marks the target as incomplete, or removes that mark.
func (c *copier) setMark(ctx context.Context, unfinished bool) error {
	if !c.claim.Valid() { // the session has ended during an outage
		if err := c.claimTarget(ctx); err != nil {
			return err
		}
	}
	old, err := c.target.copyMark(ctx)
	if err != nil {
		return atTarget(err)
	}
	if isMarked := old.Text != ""; isMarked != unfinished {
		c.result.Unfinished = true // also if the outcome stays unknown
		if err := c.writeMark(ctx, old.Version+1, unfinished); err != nil {
			return atTarget(err)
		}
	}
	c.result.Unfinished = unfinished
	return nil
}

func (c *copier) writeMark(ctx context.Context, version uint64, unfinished bool) error {
	write := backend.NoteWrite{
		Lease:  backend.Lease{Name: job.CopyName, Token: c.claim.Token()},
		Note:   backend.Note{Version: version},
		Delete: !unfinished,
	}
	if unfinished {
		write.Note.Text, _ = checkpoint.Save{Value: "unfinished"}.Apply("")
	}
	results, err := readerOf(c.client).write(ctx, c.claim.Session(), []backend.NoteWrite{write})
	if err == nil && (!results[0].Held || results[0].Note.Text != write.Note.Text) {
		return fmt.Errorf("the lease %q was lost before its record was written; copy again", job.CopyName)
	}
	return err
}
