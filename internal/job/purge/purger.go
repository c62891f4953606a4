// Package purge deletes the records of jobs that have left a set of schedules or a crontab.
// ADR 58 has the design.
//
// Each process of a set has a purger (purger.go), which searches the store once a day. It then
// changes the notes of one job at a time (visit.go). rules.go decides which notes must stay,
// and report.go what the log says.
package purge

import (
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/job/notestore"
	"github.com/simba-go/simba/internal/schedule"
	"github.com/simba-go/simba/observe"
)

const (
	// firstPause comes before the first search, and after a failure.
	firstPause = 30 * time.Minute
	// grace comes between a search and its deletions. After a start or an outage, it lets the other
	// processes take their jobs, or renew their marks. So it must exceed firstPause.
	grace = time.Hour
	// searchPause comes before each further search.
	searchPause = 24 * time.Hour
	// pageSize is the number of notes in one call. Some stores read each of them separately.
	pageSize = 250
)

// Config configures a purger. All fields are required.
type Config struct {
	Set  string                 // the name of the set or crontab
	Env  notestore.Env          // of the client; its Store must be the batcher
	Wall func() schedule.Moment // reads the wall clock
	Log  observe.Sink           // takes [Deleted] and [Failed]
}

// List is the message that tells a purger which jobs its process has. The function must be safe to
// call on any goroutine.
type List func(name string) bool

// New returns the behaviour of a purger. It does nothing before its first [List], and [notestore.Close]
// ends it. A failure loses nothing, and the next search repeats the work.
func New(c Config) actor.Behavior {
	return &purger{Config: c, report: reporter{set: c.Set, log: c.Log}}
}

// purger is the actor from [New].
//
// Invariant: after the first list, it waits for exactly one of a pause, a page and a visit.
type purger struct {
	Config
	has     List
	timer   actor.Timer // of the pause, or the timeout of the page
	callID  uint64
	visit   actor.Ref // under way, or nil
	job     string    // of that visit
	closing bool
	report  reporter

	session   string // in which the deletions of this round have begun
	hasFailed bool   // a visit of this round

	toRenew  []string // jobs of this process with an old mark
	expired  []string // other jobs, during the search and the grace
	toDelete []string // the same, afterwards
}

// The timers of a purger.
type (
	searchDue   struct{}
	pageTimeout struct{}
	graceOver   struct{}
)

// Receive handles one message.
func (p *purger) Receive(ctx actor.Context, msg actor.Message) {
	switch m := msg.(type) {
	case List:
		if p.has == nil {
			p.startOver(ctx)
		}
		p.has = m
	case searchDue:
		p.list(ctx, "")
	case *backend.ListNotesAnswer:
		if m.ID == p.callID {
			p.listed(ctx, m)
		}
	case pageTimeout:
		p.startOver(ctx)
	case graceOver:
		p.toDelete, p.expired = p.expired, nil
		p.session = p.Env.View().Session
		p.advance(ctx)
	case visited:
		p.visited(ctx, m)
	case actor.Exited:
		if m.Ref == p.visit { // it has panicked
			p.visit = nil
			p.startOver(ctx)
		}
	case notestore.Close:
		p.closing = true
	}
	if p.closing && p.visit == nil {
		ctx.Stop()
	}
}

// visited continues with the next job, even after a failure. So a store that refuses all deletions
// gets a visit for each expired job in each round, one at a time.
func (p *purger) visited(ctx actor.Context, result visited) {
	p.visit = nil
	p.report.add(ctx.Now(), p.job, result)
	p.hasFailed = p.hasFailed || result.err != nil
	if p.closing || p.needsNewGrace() {
		p.startOver(ctx)
	} else {
		p.advance(ctx)
	}
}

// needsNewGrace reports whether an outage has interrupted the deletions. The other processes may
// then have lost the leases that protect their jobs.
func (p *purger) needsNewGrace() bool {
	session := p.Env.View().Session
	return len(p.toDelete) > 0 && (session == "" || session != p.session)
}

// startOver drops what the last search has found, and plans a new one.
func (p *purger) startOver(ctx actor.Context) {
	p.report.endRound()
	p.hasFailed = false
	p.callID++
	p.toRenew, p.expired, p.toDelete = nil, nil, nil
	p.timer = ctx.After(firstPause, searchDue{})
}

func (p *purger) list(ctx actor.Context, cursor string) {
	p.timer = ctx.After(p.Env.Timeout, pageTimeout{})
	ctx.Send(p.Env.Store, &backend.ListNotesRequest{
		Call:  backend.Call{ID: p.callID, ReplyTo: ctx.Self(), Timeout: p.Env.Timeout},
		Query: job.RecordsQuery(job.InSet(p.Set, ""), cursor, pageSize),
	})
}

func (p *purger) listed(ctx actor.Context, a *backend.ListNotesAnswer) {
	p.timer.Stop()
	p.callID++ // a repeated answer has no effect
	if a.Err != nil {
		p.startOver(ctx)
		return
	}
	r := p.rules()
	for _, e := range a.Page.Entries {
		switch name, age := r.removedJob(e); {
		case age >= renewalAge && p.has(name):
			p.toRenew = append(p.toRenew, name)
		case age >= Retention:
			p.expired = append(p.expired, name)
		}
	}
	if a.Page.Next != "" {
		p.list(ctx, a.Page.Next)
	} else {
		p.advance(ctx)
	}
}

func (p *purger) rules() rules { return rules{set: p.Set, now: p.Wall()} }

// advance begins the next visit, or else the next pause.
func (p *purger) advance(ctx actor.Context) {
	for len(p.toDelete) > 0 && p.has(p.toDelete[0]) { // it has returned since the search
		p.toDelete = p.toDelete[1:]
	}
	switch {
	case len(p.toRenew) > 0:
		p.begin(ctx, p.toRenew[0], []string{job.RunsName(p.toRenew[0])}, p.rules().renewal)
		p.toRenew = p.toRenew[1:]
	case len(p.toDelete) > 0:
		p.begin(ctx, p.toDelete[0], leasesOf(p.toDelete[0]), p.rules().deletions)
		p.toDelete = p.toDelete[1:]
	case p.hasFailed: // a renewal must be repeated within the grace of the other processes
		p.startOver(ctx)
	case len(p.expired) > 0:
		p.timer = ctx.After(grace, graceOver{})
	default:
		p.report.endRound()
		p.timer = ctx.After(searchPause, searchDue{})
	}
}

func (p *purger) begin(ctx actor.Context, name string, leases []string, plan planner) {
	p.job = name
	p.visit = ctx.Spawn("purge "+leases[0], &visit{Env: p.Env, leases: leases, plan: plan, replyTo: ctx.Self()})
}
