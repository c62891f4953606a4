package scheduleset

import (
	"cmp"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/job/notestore"
	"github.com/simba-go/simba/internal/job/operator"
	"github.com/simba-go/simba/internal/schedule"
)

// pauseReview is an actor that ends the pause of a set if the removal of jobs has left only exempt
// ones. It counts the jobs of this process, which may have no record yet, and those at the store.
// The jobs that were removed during the pause keep it, in case they return.
//
// It tries once. After a failure, the pause stays in force, and operators see it.
type pauseReview struct {
	Config
	wanted Update // not empty

	all      job.Control     // has the pause of the set
	isJob    map[string]bool // by the name of the control
	isFree   map[string]bool // the controls that exempt their jobs
	removed  []string        // the jobs that were removed during the pause, and have yet to get it
	isEnding bool            // request ends the pause of the set
	request  actor.Ref       // changes a control, or nil
	wait     uint64          // identifies what the actor waits for
}

// Receive handles one message.
func (p *pauseReview) Receive(ctx actor.Context, msg actor.Message) {
	switch m := msg.(type) {
	case actor.Started:
		names := []string{job.ControlName(job.AllName(p.Name))}
		ctx.Send(p.Store, &backend.ReadNotesRequest{Call: p.newCall(ctx), Names: names})
	case *backend.ReadNotesAnswer:
		if m.ID == p.wait {
			p.pauseRead(ctx, m)
		}
	case *backend.ListNotesAnswer:
		if m.ID == p.wait {
			p.listed(ctx, m)
		}
	case waitTimeUp:
		if m.wait == p.wait {
			p.giveUp(ctx)
		}
	case notestore.Amended:
		p.changed(ctx, m)
	}
}

func (p *pauseReview) beginWait(ctx actor.Context) {
	p.wait++
	ctx.After(p.Env.Timeout, waitTimeUp{p.wait})
}

func (p *pauseReview) newCall(ctx actor.Context) backend.Call {
	p.beginWait(ctx)
	return backend.Call{ID: p.wait, ReplyTo: ctx.Self(), Timeout: p.Env.Timeout}
}

func (p *pauseReview) giveUp(ctx actor.Context) {
	if p.request != nil {
		ctx.Send(p.request, notestore.Close{})
	}
	ctx.Stop()
}

func (p *pauseReview) pauseRead(ctx actor.Context, a *backend.ReadNotesAnswer) {
	if a.Err != nil {
		ctx.Stop()
		return
	}
	p.all = job.ParseControl(a.Entries[0].Note.Text)
	if !p.holds(job.Control{}) {
		ctx.Stop()
		return
	}
	p.isJob, p.isFree = map[string]bool{}, map[string]bool{}
	for name := range p.wanted { //deterministic:ignore it fills a map
		p.isJob[job.ControlName(name)] = true
	}
	p.list(ctx, "")
}

func (p *pauseReview) now() int64 { return time.Duration(p.Wall()).Milliseconds() }

// holds reports whether the pause of the set holds a job with this control.
func (p *pauseReview) holds(own job.Control) bool {
	return job.Switches{Own: own, Shared: p.all, Set: p.Name}.At(p.now()).Shared.ID != 0
}

func (p *pauseReview) list(ctx actor.Context, cursor string) {
	query := job.RecordsQuery(job.PrefixOf(job.InSet(p.Name, "")), cursor, backend.MaxBatch)
	ctx.Send(p.Store, &backend.ListNotesRequest{Call: p.newCall(ctx), Query: query})
}

func (p *pauseReview) listed(ctx actor.Context, a *backend.ListNotesAnswer) {
	if a.Err != nil {
		ctx.Stop()
		return
	}
	for _, e := range a.Page.Entries {
		stem, _ := job.Stem(e.Name)
		if job.HasRole(e.Name, job.ControlName("")) {
			p.isFree[e.Name] = !p.holds(job.ParseControl(e.Note.Text))
			continue
		}
		switch r, _ := schedule.ParseRecord(e.Note.Text); {
		case r.Set != p.Name:
		case r.Retired == 0:
			p.isJob[job.ControlName(cmp.Or(r.Job, stem))] = true
		case time.Duration(r.Retired).Milliseconds() >= p.all.Pause.Since:
			p.removed = append(p.removed, cmp.Or(r.Job, stem))
		}
	}
	if a.Page.Next != "" {
		p.list(ctx, a.Page.Next)
	} else {
		p.endIfUnused(ctx)
	}
}

func (p *pauseReview) endIfUnused(ctx actor.Context) {
	for control := range p.isJob { //deterministic:ignore each order has the same result
		if !p.isFree[control] {
			ctx.Stop()
			return
		}
	}
	p.changeNext(ctx)
}

// changeNext changes the control of the next removed job, or else that of the set.
func (p *pauseReview) changeNext(ctx actor.Context) {
	name, change := job.AllName(p.Name), job.EndPauseOfSet(p.all.Pause.ID, p.now(), false)
	if p.isEnding = len(p.removed) == 0; !p.isEnding {
		name, change = p.removed[0], job.KeepPauseOfSet(p.all, p.Name, p.now())
		p.removed = p.removed[1:]
	}
	p.request = ctx.Spawn("request "+name, operator.NewRequest(p.Env, name, change, ctx.Self()))
	p.beginWait(ctx)
}

func (p *pauseReview) changed(ctx actor.Context, m notestore.Amended) {
	if m.Err == nil && !p.isEnding {
		p.changeNext(ctx)
		return
	}
	if m.Err == nil && m.Written {
		p.Log(PauseEnded{Set: p.Name})
	}
	ctx.Stop()
}
