package simba

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/eventlog"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/schedule"
)

// maxRetirements is the number of records that a set marks at the same time.
const maxRetirements = 100

// retire marks the jobs that no process lists any more, so that they do not stay overdue. A job
// that this process does not list, and that has no holder, counts as such. If that is wrong, its
// next leader clears the mark.
func (u *setUpkeep) retire(ctx context.Context) error {
	if !u.client.view.Load().ExtendedNotes {
		return nil // operators cannot list the jobs of such a store
	}
	// A deployment may have replaced all processes that listed a job. One member looks for those.
	if u.mustScan && len(u.members) > 0 && u.members[0] == u.client.view.Load().Session {
		if err := u.findUnlisted(ctx); err != nil {
			return err
		}
	}
	u.mustScan = false
	u.mu.Lock()
	names := slices.Sorted(maps.Keys(u.unlisted))
	u.mu.Unlock()
	for batch := range slices.Chunk(names, backend.MaxBatch) {
		vacant, err := u.vacantJobs(ctx, batch)
		if err != nil {
			return err
		}
		for part := range slices.Chunk(vacant, maxRetirements) {
			if err := u.markRemoved(ctx, part); err != nil {
				return err
			}
		}
	}
	return nil
}

// findUnlisted adds the names to u.unlisted that have a note, begin like the jobs of the set, and
// are not in the list.
func (u *setUpkeep) findUnlisted(ctx context.Context) error {
	query := backend.NoteQuery{Prefix: job.InSet(u.name, ""), Permanent: true, Limit: backend.MaxBatch}
	for {
		answer, err := callStore[backend.ListNotesAnswer](ctx, u.client, func(call backend.Call) actor.Message {
			return &backend.ListNotesRequest{Call: call, Query: query}
		})
		if err := cmp.Or(err, answer.Err); err != nil {
			return err
		}
		u.mu.Lock()
		for _, e := range answer.Page.Entries {
			if _, listed := u.wanted[e.Name]; !listed && !strings.Contains(e.Name, ":simba.") {
				u.unlisted[e.Name] = struct{}{}
			}
		}
		u.mu.Unlock()
		if answer.Page.Next == "" {
			return nil
		}
		query.Cursor = answer.Page.Next
	}
}

// vacantJobs returns the names that have no holder, and a record of this set without the mark.
// Names with a holder stay in u.unlisted, and the rest leaves it.
func (u *setUpkeep) vacantJobs(ctx context.Context, names []string) ([]string, error) {
	holders, err := u.client.Holders(ctx, names...)
	if err != nil {
		return nil, err
	}
	holders = slices.DeleteFunc(holders, func(h Holder) bool { return h.Held })
	if len(holders) == 0 {
		return nil, nil
	}
	records := make([]string, len(holders))
	for i, h := range holders {
		records[i] = job.RunsName(h.Name)
	}
	answer, err := callStore[backend.ReadNotesAnswer](ctx, u.client, func(call backend.Call) actor.Message {
		return &backend.ReadNotesRequest{Call: call, Names: records}
	})
	if err := cmp.Or(err, answer.Err); err != nil {
		return nil, err
	}
	var vacant []string
	for i, e := range answer.Entries {
		if _, needsMark := u.mark().Apply(e.Note.Text); needsMark {
			vacant = append(vacant, holders[i].Name)
		} else {
			u.settle(holders[i].Name)
		}
	}
	return vacant, nil
}

func (u *setUpkeep) mark() job.Edit {
	return schedule.Retire{Set: u.name, Now: schedule.WallClock()}
}

// settle removes a name from u.unlisted.
func (u *setUpkeep) settle(name string) {
	u.mu.Lock()
	defer u.mu.Unlock()
	delete(u.unlisted, name)
}

// markRemoved marks the records of jobs. It skips a record that stays locked for a renew interval,
// because that job has found a leader.
func (u *setUpkeep) markRemoved(ctx context.Context, names []string) error {
	wait, cancel := context.WithTimeout(ctx, u.client.params.RenewInterval)
	defer cancel()
	results := make(firstReply, len(names))
	pending := make(map[actor.Ref]string, len(names))
	defer func() {
		for ref := range pending {
			ref.Tell(job.Close{})
		}
	}()
	for _, name := range names {
		note := job.NoteConfig{Env: u.client.jobEnv(), Name: job.RunsName(name), ReplyTo: results}
		pending[u.client.system.Spawn("retire "+name, job.NewAmend(note, u.mark()))] = name
	}
	for len(pending) > 0 {
		select {
		case <-wait.Done():
			return ctx.Err()
		case msg := <-results:
			result := msg.(job.Amended)
			if result.Err != nil {
				return result.Err
			}
			u.settle(pending[result.From])
			u.log(eventlog.JobRetired{Name: pending[result.From]})
			delete(pending, result.From)
		}
	}
	return nil
}

// callStore sends the store a request, and waits up to a renew interval for its answer of type *A.
func callStore[A any](ctx context.Context, c *Client, request func(backend.Call) actor.Message) (A, error) {
	ctx, cancel := context.WithTimeout(ctx, c.params.RenewInterval)
	defer cancel()
	reply := make(firstReply, 1)
	c.store.Tell(request(backend.Call{ID: 1, ReplyTo: reply, Timeout: c.params.RenewInterval}))
	var none A
	select {
	case answer := <-reply:
		if a, ok := answer.(*A); ok {
			return *a, nil
		}
		return none, errors.ErrUnsupported
	case <-ctx.Done():
		return none, ctx.Err()
	}
}
