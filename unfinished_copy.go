package simba

import (
	"context"
	"errors"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/startup/setting"
	"github.com/simba-go/simba/internal/storecall"
)

// ErrUnfinishedCopy means that a copy to the store has begun and has not finished, so the store may
// lack the records of finished work. [Open] and [Connect] refuse such a store.
var ErrUnfinishedCopy = setting.Mismatch(errors.New("simba: the store lacks job records, because a copy to it has not finished; " +
	"run that simba copy again, or accept that finished work runs again with: simba jobs forget " + job.CopyName + " --store URL_OF_THIS_STORE"))

// refuseUnfinishedCopy reads the mark of a copy. Like the opening of a session, it retries until ctx is done.
func (c *Client) refuseUnfinishedCopy(ctx context.Context) error {
	if !c.view.Load().ExtendedNotes || c.source.isPrivate || setting.AllowsUnfinishedCopy(ctx) {
		return nil
	}
	var last error
	for failures := 0; ; failures++ {
		mark, err := c.readCopyMark(ctx)
		switch {
		case mark != "":
			return ErrUnfinishedCopy
		case err == nil, errors.Is(err, backend.ErrNoExtendedNotes), errors.Is(err, backend.ErrPermission):
			return nil // after these errors, the client cannot use any record
		case ctx.Err() == nil:
			last = err
		}
		select {
		case <-time.After(job.Backoff(c.params.MinBackoff, c.params.RenewInterval, failures)):
		case <-c.closed:
			return &OpenError{Cause: ErrClosed, Last: last}
		case <-ctx.Done():
			return &OpenError{Cause: contextError(ctx), Last: last}
		}
	}
}

func (c *Client) readCopyMark(ctx context.Context) (string, error) {
	store := storecall.Store{Ref: c.store, Timeout: c.params.RenewInterval, Closed: c.closed}
	answer, err := storecall.Do[backend.ReadNotesAnswer](ctx, store, func(call backend.Call) actor.Message {
		return &backend.ReadNotesRequest{Call: call, Names: []string{job.CopyName}}
	})
	if err := errors.Join(err, answer.Err); err != nil {
		return "", err
	}
	return answer.Entries[0].Note.Text, nil
}
