package jobs

import (
	"cmp"
	"context"
	"slices"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/client/access"
	"github.com/simba-go/simba/internal/group"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/job/recordcheck"
	"github.com/simba-go/simba/internal/schedule"
	"github.com/simba-go/simba/internal/storecall"
)

// reader reads notes and holders from the actor of a store.
type reader struct {
	store  actor.Ref
	closed <-chan struct{} // closed when that actor has ended; may be nil
	// lineLeaders has the lease of the leader for each line of a crontab; nil outside of a session.
	lineLeaders map[string]string
	// clientChecker warns through the events of the client; nil without a client.
	clientChecker *recordcheck.Checker
}

func readerOf(c *simba.Client) reader {
	parts := access.Of(c)
	checker := recordcheck.ForEvents(parts.ScheduleEvents)
	return reader{store: parts.Store, closed: parts.Closed, clientChecker: checker}
}

// checker returns the checker of the command, or else that of the client, or nil.
func (r reader) checker(ctx context.Context) *recordcheck.Checker {
	return cmp.Or(recordcheck.FromContext(ctx), r.clientChecker)
}

// call sends the store a request, and returns its answer of type *A.
func call[A any](ctx context.Context, r reader, request func(backend.Call) actor.Message, errOf func(*A) error) (*A, error) {
	a, err := storecall.Do[A](ctx, storecall.Store{Ref: r.store, Timeout: callTimeout, Closed: r.closed}, request)
	switch err {
	case nil:
		return &a, errOf(&a)
	case storecall.ErrClosed:
		return nil, simba.ErrClosed
	}
	return nil, err
}

// notes has notes by the names of their leases.
type notes map[string]backend.Note

func (n notes) control(name string) job.Control {
	return job.ParseControl(n[job.ControlName(name)].Text)
}

// partitions returns the number of partitions of a group, or 0 if name is not a group.
func (n notes) partitions(name string) int {
	return job.ParseSize(n[joinName(name)].Text, group.MaxPartitions)
}

// groupOf returns the group of a partition, or "" for other names.
func (n notes) groupOf(name string) string {
	if l, ok := group.ParseName(name); ok && l.Role == group.RolePartition && n.partitions(l.Group) > 0 {
		return l.Group
	}
	return ""
}

// setOf returns the set or crontab that has recorded a job, or "".
func (n notes) setOf(name string) string {
	record, _ := schedule.ParseRecord(n[job.RunsName(name)].Text)
	return record.Set
}

// switches returns the controls that can pause a job. set is empty if the job is in no set.
func (n notes) switches(name, set string) job.Switches {
	s := job.Switches{Own: n.control(name), Set: set}
	if set != "" {
		s.Shared = n.control(job.AllName(set))
	} else if g := n.groupOf(name); g != "" {
		s.Shared = n.control(g)
	}
	return s
}

// leases returns name, and the names of its partitions if it is a group.
func (n notes) leases(name string) []string {
	names := []string{name}
	for p := range n.partitions(name) {
		names = append(names, group.PartitionName(name, p))
	}
	return names
}

func joinName(group string) string { return job.JoinName(group) }

// notes reads the notes of leases. It ignores invalid names, such as that of a long name's group.
func (r reader) notes(ctx context.Context, leases ...string) (notes, error) {
	leases = slices.DeleteFunc(slices.Compact(slices.Sorted(slices.Values(leases))), func(name string) bool { return backend.CheckName(name) != nil })
	found := make(notes, len(leases))
	for batch := range slices.Chunk(leases, backend.MaxBatch) {
		entries, err := r.entries(ctx, batch)
		if err != nil {
			return nil, err
		}
		for _, e := range entries {
			found[e.Name] = e.Note
		}
	}
	r.checker(ctx).CheckRelated(found) // they may be in different batches
	return found, nil
}

// entries reads the notes of up to [backend.MaxBatch] different leases, in their order.
func (r reader) entries(ctx context.Context, leases []string) ([]backend.NoteEntry, error) {
	a, err := call(ctx, r, func(c backend.Call) actor.Message { return &backend.ReadNotesRequest{Call: c, Names: leases} },
		func(a *backend.ReadNotesAnswer) error { return a.Err })
	if err != nil {
		return nil, err
	}
	r.checker(ctx).Check(a.Entries)
	return a.Entries, nil
}

// write writes up to [backend.MaxBatch] notes, whose leases a session holds.
func (r reader) write(ctx context.Context, session string, writes []backend.NoteWrite) ([]backend.NoteResult, error) {
	a, err := call(ctx, r, func(c backend.Call) actor.Message {
		return &backend.WriteNotesRequest{Call: c, Session: session, Writes: writes}
	}, func(a *backend.WriteNotesAnswer) error { return a.Err })
	if err != nil {
		return nil, err
	}
	return a.Results, nil
}

// jobNotes reads the notes that describe jobs.
func (r reader) jobNotes(ctx context.Context, names ...string) (notes, error) {
	var leases []string
	for _, name := range names {
		leases = append(leases, name, job.RunsName(name), job.ControlName(name), job.SummaryName(name), job.PeriodName(name), joinName(name))
		if l, ok := group.ParseName(name); ok && l.Role == group.RolePartition {
			leases = append(leases, joinName(l.Group), job.ControlName(l.Group))
		}
		for i, letter := range name { // only the record tells which of these is its set
			if letter == '.' {
				leases = append(leases, job.ControlName(job.AllName(name[:i])))
			}
		}
	}
	n, err := r.notes(ctx, leases...)
	r.noteLines(n, names)
	return n, err
}

// pages calls f with each page of the notes that q selects.
func (r reader) pages(ctx context.Context, q backend.NoteQuery, f func([]backend.NoteEntry) error) error {
	q.Limit = backend.MaxBatch
	for {
		a, err := call(ctx, r, func(c backend.Call) actor.Message { return &backend.ListNotesRequest{Call: c, Query: q} },
			func(a *backend.ListNotesAnswer) error { return a.Err })
		if err == nil {
			r.checker(ctx).Check(a.Page.Entries)
			err = f(a.Page.Entries)
		}
		if err != nil || a.Page.Next == "" {
			return err
		}
		q.Cursor = a.Page.Next
	}
}

// inspect returns the holders of up to [backend.MaxBatch] names, or all holders.
func (r reader) inspect(ctx context.Context, names ...string) ([]backend.Holder, error) {
	a, err := call(ctx, r, func(c backend.Call) actor.Message { return &backend.InspectRequest{Call: c, Names: names} },
		func(a *backend.InspectAnswer) error { return a.Err })
	if err != nil {
		return nil, err
	}
	return a.Holders, nil
}

// holders returns the holders of different names.
func (r reader) holders(ctx context.Context, names ...string) (map[string]backend.Holder, error) {
	found := make(map[string]backend.Holder, len(names))
	for batch := range slices.Chunk(names, backend.MaxBatch) {
		holders, err := r.inspect(ctx, batch...)
		if err != nil {
			return nil, err
		}
		for _, h := range holders {
			found[h.Name] = h
		}
	}
	return found, nil
}
