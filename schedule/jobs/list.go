package jobs

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/group"
	"github.com/simba-go/simba/internal/job"
)

// List returns jobs in the order of their names: the schedules, their partitions, the names of Once,
// and other jobs and groups that need attention, are paused or have requests. It leaves out removed
// jobs. With names, it returns those jobs and the partitions of those groups, or an error that
// matches [ErrNotFound].
//
// It works while all processes are down. With names, its cost does not depend on other jobs.
// Without, it goes through the records of all jobs, so use a [Poller] to ask repeatedly. Only
// the records of durable schedules are current; the others show a changed result within a renew
// interval, and a repeated one within 45 s, or ten minutes on a [backend.CostlyStore].
//
// A name without recorded runs causes a search. The number of keys of Once does not matter, once
// [Operator.MoveKeys] has moved those of v0.17 and earlier releases.
func (o *Operator) List(ctx context.Context, names ...string) (jobs []Job, err error) {
	return o.list(ctx, names, reader.jobsOf)
}

// ListWithSets is like [Operator.List], but the name of a set of schedules or of a crontab stands for
// its jobs.
func (o *Operator) ListWithSets(ctx context.Context, names ...string) ([]Job, error) {
	return o.list(ctx, names, reader.jobsOrSetOf)
}

func (o *Operator) list(
	ctx context.Context, names []string, jobsOf func(reader, context.Context, string) ([]Job, error),
) (jobs []Job, err error) {
	err = o.read(ctx, names, func(r reader) (err error) {
		if len(names) == 0 {
			jobs, _, err = r.allJobs(ctx)
			return err
		}
		for _, name := range names {
			found, err := jobsOf(r, ctx, name)
			if err != nil {
				return err
			}
			jobs = append(jobs, found...)
		}
		return nil
	})
	return sorted(jobs), err
}

// All is like [Operator.List] without names, through an open client.
func All(ctx context.Context, c *simba.Client) ([]Job, error) {
	jobs, _, err := readerOf(c).allJobs(ctx)
	return sorted(jobs), err
}

// Lookup returns one job for each name, in order, through an open client. It usually makes two calls
// to the store for up to 100 names; a group counts with its partitions. A name without a record has
// [KindOther].
func Lookup(ctx context.Context, c *simba.Client, names ...string) ([]Job, error) {
	for _, name := range names {
		if err := backend.CheckName(name); err != nil {
			return nil, err
		}
	}
	r := readerOf(c)
	n, err := r.notesWithPartitions(ctx, names...)
	if err != nil {
		return nil, err
	}
	return r.describe(ctx, n, names)
}

// sorted sorts jobs by name, with partitions by number, and removes repetitions.
func sorted(jobs []Job) []Job {
	split := func(name string) (string, int) {
		if l, ok := group.ParseName(name); ok && l.Role == group.RolePartition {
			return l.Group, l.Number
		}
		return name, -1
	}
	slices.SortFunc(jobs, func(a, b Job) int {
		nameA, numberA := split(a.Name)
		nameB, numberB := split(b.Name)
		return cmp.Or(cmp.Compare(nameA, nameB), cmp.Compare(numberA, numberB))
	})
	return slices.CompactFunc(jobs, func(a, b Job) bool { return a.Name == b.Name })
}

// allJobs returns the jobs that are worth a line, and what it has found on the way.
func (r reader) allJobs(ctx context.Context) ([]Job, discovery, error) {
	n, d, err := r.discover(ctx)
	if err != nil {
		return nil, d, err
	}
	jobs, err := r.describe(ctx, n, d.names)
	return listed(jobs), d, err
}

// listed returns those jobs that the list of all jobs shows.
func listed(jobs []Job) []Job {
	return slices.DeleteFunc(jobs, func(j Job) bool { return j.State == Removed || !isNoteworthy(j) })
}

// isNoteworthy reports whether a job is listed by itself.
func isNoteworthy(j Job) bool {
	switch {
	case j.Kind == KindSchedule, j.Kind == KindOnce, !j.Pause.Since.IsZero():
		return true
	case j.Kind == KindGroup:
		return j.NeedsAttention() && !j.Durable && j.When == "" // scheduled partitions are all listed
	}
	return j.Durable || j.When != "" || !j.Tick.IsZero() || j.Requests > 0 || j.NeedsAttention()
}

// jobsOf returns the job of a name, and its partitions. It reads only notes of that job.
func (r reader) jobsOf(ctx context.Context, name string) ([]Job, error) {
	n, err := r.notesWithPartitions(ctx, name)
	if err != nil {
		return nil, err
	}
	if n[name].Text == "" && n[job.SummaryName(name)].Text == "" && n[job.RunsName(name)].Text == "" {
		buckets, err := r.notes(ctx, job.BucketNames(name)...) // a name may have keys, but no summary
		if err != nil {
			return nil, err
		}
		for _, note := range buckets {
			if note.Text != "" {
				n.markKeys(name)
			}
		}
	}
	jobs, err := r.describe(ctx, n, n.leases(name))
	if err != nil {
		return nil, err
	}
	hasNote := n[name].Text != "" || n[job.ControlName(name)].Text != ""
	if j := jobs[0]; j.Kind == KindOther && j.Leader == "" && !hasNote && !j.NeedsAttention() {
		return nil, errorf(ErrNotFound, "the store has no job %q; simba jobs lists those that it has, and simba status what is held", name)
	}
	return slices.DeleteFunc(jobs, func(j Job) bool {
		hasResult := !j.LastSuccess.IsZero() || !j.LastFailure.IsZero()
		return j.Name != name && !isNoteworthy(j) && !hasResult
	}), nil
}

// notesWithPartitions reads the notes of jobs, and of the partitions of those that are groups.
func (r reader) notesWithPartitions(ctx context.Context, names ...string) (notes, error) {
	n, err := r.jobNotes(ctx, names...)
	if err != nil {
		return nil, err
	}
	var partitions []string
	for _, name := range names {
		partitions = append(partitions, n.leases(name)[1:]...)
	}
	more, err := r.jobNotes(ctx, partitions...)
	maps.Copy(n, more)
	return n, err
}

// describe returns a job for each name, in order. n has their notes and those of their partitions,
// which it may update.
func (r reader) describe(ctx context.Context, n notes, names []string) ([]Job, error) {
	var leases []string
	for _, name := range names {
		leases = append(leases, n.leases(name)...)
	}
	holders, err := r.holders(ctx, n.withRunningKeys(leases)...)
	if err != nil {
		return nil, err
	}
	// A run can end, and its leader can hand over, between the notes and the holders. Such a run
	// only seems to have lost its process, so its notes are read again. The same goes for a group.
	now := time.Now()
	suspects := slices.DeleteFunc(leases, func(name string) bool {
		return !n.evidence(name, holders, now).hasOrphanedRun()
	})
	var signs []string
	for _, name := range names {
		if n.hasLostMembers(name, holders) {
			suspects, signs = append(suspects, name), append(signs, signsOfLife(name)...)
		}
	}
	members, err := r.holders(ctx, slices.Compact(slices.Sorted(slices.Values(signs)))...)
	if err != nil {
		return nil, err
	}
	maps.Copy(holders, members)
	again, err := r.jobNotes(ctx, suspects...)
	if err != nil {
		return nil, err
	}
	maps.Copy(n, again)
	successors, err := r.holders(ctx, n.withRunningKeys(suspects)...)
	if err != nil {
		return nil, err
	}
	maps.Copy(holders, successors)
	jobs := make([]Job, len(names))
	for i, name := range names {
		jobs[i] = n.job(name, holders, now)
	}
	return jobs, nil
}

// withRunningKeys returns leases and those of the keys that simba once --per may be running for
// them, and those of their crontabs, without repetitions.
func (n notes) withRunningKeys(leases []string) []string {
	all := slices.Clone(leases)
	for _, name := range leases {
		all = append(all, n.crontabLeases(name)...)
		if key := n.periodKey(name); key != "" {
			all = append(all, job.KeyName(name, key))
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}
