package scheduleset

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/job/notestore"
	"github.com/simba-go/simba/internal/schedule"
	"github.com/simba-go/simba/session"
)

// maxRetirements is the number of records that a set marks at the same time.
const maxRetirements = 100

// When processes drop a job together, its lease passes through those that were waiting for it. So
// the holder of a job that has just left is read again a few times.
const (
	maxRereads  = 4
	rereadPause = 100 * time.Millisecond
)

// retired is the result of a retirement.
type retired struct {
	open      map[string]bool // false for the jobs that need no further look
	scanned   bool            // the search is complete
	hasMarked bool            // at least one job
	elsewhere []listedElsewhere
	err       error
}

// retirement is an actor that marks the jobs that no process lists any more, so that they do not
// stay overdue. A job that this process does not list, and that has no holder, counts as such. If
// that is wrong, its next leader clears the mark.
//
// One process also searches the store when the seats change, because a deployment can replace all
// processes that knew the job. A process also looks when its own schedule for a removed job ends,
// and when the store notifies it that such a job is free. Stop and Close wait for that for up to a
// quarter of a renew interval, and at most 2 s.
//
// So a job that a deployment removes can be overdue for one and a half renew intervals after its
// last process has exited.
type retirement struct {
	Config
	set      actor.Ref
	wanted   Update
	mustScan bool // the store has yet to be searched for unlisted jobs
	open     map[string]bool
	justLeft bool // the schedules of these jobs have just ended

	suspects  map[string]schedule.Moment // see dueSuspects
	elsewhere []listedElsewhere          // those of them that their holders list

	rereads   int
	hasMarked bool
	wait      uint64 // identifies what the actor waits for

	// A job passes these lists in order, unless it drops out.
	unchecked []string
	reading   []backend.Holder // without a holder, or suspects
	unmarked  []string         // with a record of this set that lacks the mark
	marking   []marking
}

// marking is a write of the mark.
type marking struct {
	amend actor.Ref
	name  string
}

// waitTimeUp is the timer for a wait of a retirement.
type waitTimeUp struct{ wait uint64 }

// rereadDue is the timer for the next read of the holders.
type rereadDue struct{}

// graceOver ends a retirement that has continued after [Stop].
type graceOver struct{}

// Receive handles one message.
func (r *retirement) Receive(ctx actor.Context, msg actor.Message) {
	var err error
	switch m := msg.(type) {
	case actor.Started, rereadDue:
		r.scan(ctx, "")
	case *backend.ListNotesAnswer:
		if m.ID == r.wait {
			err = r.listed(ctx, m)
		}
	case *backend.InspectAnswer:
		err = r.holdersRead(ctx, m)
	case *backend.ReadNotesAnswer:
		if m.ID == r.wait {
			err = r.recordsRead(ctx, m)
		}
	case notestore.Amended:
		err = r.marked(ctx, m)
	case waitTimeUp:
		if m.wait == r.wait {
			err = r.timeUp(ctx)
		}
	case Stop:
		if r.justLeft { // this may be the last process that can mark these jobs
			ctx.After(min(r.Env.Timeout/8, time.Second), graceOver{})
		} else {
			r.finish(ctx, nil)
		}
	case graceOver:
		r.finish(ctx, nil)
	case error:
		err = m
	}
	if err != nil {
		r.finish(ctx, err)
	}
}

func (r *retirement) beginWait(ctx actor.Context) {
	r.wait++
	ctx.After(r.Env.Timeout, waitTimeUp{r.wait})
}

func (r *retirement) newCall(ctx actor.Context) backend.Call {
	r.beginWait(ctx)
	return backend.Call{ID: r.wait, ReplyTo: ctx.Self(), Timeout: r.Env.Timeout}
}

// timeUp skips the records that have stayed locked, because their jobs have found a leader.
func (r *retirement) timeUp(ctx actor.Context) error {
	if len(r.marking) == 0 {
		return errNoAnswer
	}
	r.stopMarking(ctx)
	r.advance(ctx)
	return nil
}

// scan lists the next notes whose names begin like the jobs of the set.
func (r *retirement) scan(ctx actor.Context, cursor string) {
	if !r.mustScan {
		r.unchecked = r.stillOpen()
		r.advance(ctx)
		return
	}
	query := job.RecordsQuery(job.InSet(r.Name, ""), cursor, backend.MaxBatch)
	ctx.Send(r.Store, &backend.ListNotesRequest{Call: r.newCall(ctx), Query: query})
}

func (r *retirement) stillOpen() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(r.open)), func(name string) bool { return !r.open[name] })
}

func (r *retirement) listed(ctx actor.Context, a *backend.ListNotesAnswer) error {
	if a.Err != nil {
		return a.Err
	}
	for _, e := range a.Page.Entries {
		if _, listed := r.wanted[e.Name]; !listed && !strings.Contains(e.Name, ":simba.") {
			r.open[e.Name] = true
		}
	}
	r.mustScan = a.Page.Next != ""
	r.scan(ctx, a.Page.Next)
	return nil
}

// advance begins the next batch of writes, or else of reads.
func (r *retirement) advance(ctx actor.Context) {
	r.beginWait(ctx)
	switch {
	case len(r.unmarked) > 0:
		for _, name := range takeFirst(&r.unmarked, maxRetirements) {
			note := notestore.NoteConfig{Env: r.Env, Name: job.RunsName(name), ReplyTo: ctx.Self()}
			amend := ctx.Spawn("retire "+name, notestore.NewAmend(note, r.mark()))
			r.marking = append(r.marking, marking{amend, name})
		}
	case len(r.unchecked) > 0:
		request(ctx, r.Env.Session, session.Inspect{Names: takeFirst(&r.unchecked, backend.MaxBatch)})
	case r.justLeft && r.rereads < maxRereads && len(r.stillOpen()) > 0:
		r.rereads++
		ctx.After(min(rereadPause, r.Env.Timeout/2), rereadDue{})
	default:
		r.finish(ctx, nil)
	}
}

// takeFirst removes up to n names from the front of a list, and returns them.
func takeFirst(names *[]string, n int) []string {
	first := (*names)[:min(n, len(*names))]
	*names = (*names)[len(first):]
	return slices.Clip(first)
}

func (r *retirement) mark() notestore.Edit { return schedule.Retire{Set: r.Name, Now: r.Wall()} }

func (r *retirement) holdersRead(ctx actor.Context, a *backend.InspectAnswer) error {
	if a.Err != nil {
		return a.Err
	}
	var records []string
	r.reading = nil
	for _, h := range a.Holders {
		if _, isSuspect := r.suspects[h.Name]; !h.Held || isSuspect {
			r.reading, records = append(r.reading, h), append(records, job.RunsName(h.Name))
		}
	}
	if len(records) == 0 {
		r.advance(ctx)
	} else {
		ctx.Send(r.Store, &backend.ReadNotesRequest{Call: r.newCall(ctx), Names: records})
	}
	return nil
}

func (r *retirement) recordsRead(ctx actor.Context, a *backend.ReadNotesAnswer) error {
	if a.Err != nil {
		return a.Err
	}
	for i, e := range a.Entries {
		h := r.reading[i]
		if h.Held {
			r.judge(h.Name, h.Label, e.Note.Text)
		} else if _, needsMark := r.mark().Apply(e.Note.Text); needsMark {
			r.unmarked = append(r.unmarked, h.Name)
		} else {
			r.open[h.Name] = false
		}
	}
	r.advance(ctx)
	return nil
}

func (r *retirement) marked(ctx actor.Context, a notestore.Amended) error {
	i := slices.IndexFunc(r.marking, func(m marking) bool { return m.amend == a.From })
	if i < 0 || notestore.IsWaiting(a.Err) { // timeUp follows, and skips the record
		return nil
	}
	if a.Err != nil {
		return a.Err
	}
	r.open[r.marking[i].name], r.hasMarked = false, true
	r.Log(Retired{Name: r.marking[i].name})
	r.marking = slices.Delete(r.marking, i, i+1)
	if len(r.marking) == 0 {
		r.advance(ctx)
	}
	return nil
}

func (r *retirement) stopMarking(ctx actor.Context) {
	for _, m := range r.marking {
		ctx.Send(m.amend, notestore.Close{})
	}
	r.marking = nil
}

func (r *retirement) finish(ctx actor.Context, err error) {
	r.stopMarking(ctx)
	ctx.Send(r.set, retired{
		open: r.open, scanned: !r.justLeft && !r.mustScan, hasMarked: r.hasMarked, elsewhere: r.elsewhere, err: err,
	})
	ctx.Stop()
}
