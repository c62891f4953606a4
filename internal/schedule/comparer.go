package schedule

import (
	"maps"
	"slices"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/job/notestore"
	"github.com/simba-go/simba/observe"
)

// Two services on one store may each have a job "cleanup". They are then one job, and the one that
// does not lead never runs. Usually their times differ, which shows the mistake.
const (
	firstComparison   = time.Second // after the first schedule was added
	comparisonPause   = 5 * time.Minute
	longestDifference = 15 * time.Minute // times differ for a while in each deployment that edits them
	warningPause      = time.Hour
	// mostCompared limits the reads of a round. A client with more jobs reads them in turns.
	mostCompared = 250
	// mostSuspects limits the jobs that are read in each round, and reported. A wrong zone can make all
	// entries of a set differ, and a few are enough to show that.
	mostSuspects = 8
)

// ComparerConfig configures [NewComparer].
type ComparerConfig struct {
	notestore.Env
	Label string        // of the process
	Wall  func() Moment // reads the wall clock
	Log   observe.Sink  // receives [observe.TimesDiffer]
}

// The messages of a comparer.
type (
	// Compare adds a schedule. It replaces one with the same name.
	Compare struct {
		Name   string  // of the lease
		Plan   *Plan   // has this process's times; nil for a partition, whose times are not compared
		Memory *Memory // shows whether it stands by, and keeps the record that was read
	}
	// StopComparing undoes an equal Compare.
	StopComparing Compare

	comparisonDue struct{}
)

// NewComparer returns the actor that compares the times of a client's schedules with those of their
// leaders. If they keep differing, it warns, and shows a [job.Conflict] to operators. Its reads also
// let a standby continue a job that the store has lost; see [Memory]. Env.Store must be a batcher.
func NewComparer(c ComparerConfig) actor.Behavior {
	return &comparer{ComparerConfig: c, jobs: map[string]Compare{}, suspects: map[string]*suspect{}}
}

type comparer struct {
	ComparerConfig
	jobs     map[string]Compare
	suspects map[string]*suspect
	timer    actor.Timer // for the next round; nil without jobs
	cursor   string      // the last job that was read in its turn
	asked    []string    // the jobs of the last read
	round    uint64
}

// suspect is a job whose leader has had different times in each read since an instant.
type suspect struct {
	since  actor.Instant
	warnAt actor.Instant
}

// Receive handles one message.
func (c *comparer) Receive(ctx actor.Context, msg actor.Message) {
	switch m := msg.(type) {
	case Compare:
		c.jobs[m.Name] = m
		delete(c.suspects, m.Name)
		if c.timer == nil {
			c.timer = ctx.After(firstComparison, comparisonDue{})
		}
	case StopComparing:
		if c.jobs[m.Name] == Compare(m) {
			delete(c.jobs, m.Name)
			delete(c.suspects, m.Name)
		}
	case comparisonDue:
		if c.timer = nil; len(c.jobs) > 0 {
			c.timer = ctx.After(comparisonPause, comparisonDue{})
			c.read(ctx)
		}
	case *backend.ReadNotesAnswer:
		if m.ID == c.round && m.Err == nil { // the next round repeats a read that has failed
			for i, name := range c.asked {
				c.compare(ctx, name, m.Entries[i].Note.Text)
			}
		}
	}
}

func (c *comparer) standsBy(name string) bool {
	j, ok := c.jobs[name]
	return ok && !j.Memory.leads.Load()
}

// read reads the records of the suspects, and of the next jobs that other processes lead.
func (c *comparer) read(ctx actor.Context) {
	session := c.View()
	if !session.ExtendedNotes {
		return
	}
	most := mostCompared
	if limit := session.BatchLimits.Notes; limit > 0 {
		most = min(most, limit)
	}
	maps.DeleteFunc(c.suspects, func(name string, _ *suspect) bool { //deterministic:ignore the order does not matter
		return !c.standsBy(name)
	})
	c.asked = slices.Sorted(maps.Keys(c.suspects))
	names := slices.Sorted(maps.Keys(c.jobs))
	next, _ := slices.BinarySearch(names, c.cursor+"\x00")
	for _, name := range slices.Concat(names[next:], names[:next]) {
		if len(c.asked) < most && c.suspects[name] == nil && c.standsBy(name) {
			c.asked, c.cursor = append(c.asked, name), name
		}
	}
	if len(c.asked) == 0 {
		return
	}
	c.round++
	request := &backend.ReadNotesRequest{Call: backend.Call{ID: c.round, ReplyTo: ctx.Self(), Timeout: c.Timeout}}
	for _, name := range c.asked {
		request.Names = append(request.Names, job.RunsName(name))
	}
	ctx.Send(c.Store, request)
}

func (c *comparer) compare(ctx actor.Context, name, note string) {
	leader, _ := ParseRecord(note)
	j, s, now := c.jobs[name], c.suspects[name], ctx.Now()
	if c.standsBy(name) {
		j.Memory.keep(leader, c.Wall())
	}
	switch {
	case !c.standsBy(name), j.Plan == nil, leader.When == "", leader.Retired != 0, leader.DelayEnd > c.Wall(), j.Plan.hasTimesOf(leader, c.Wall()):
		delete(c.suspects, name)
	case s == nil && len(c.suspects) < mostSuspects:
		c.suspects[name] = &suspect{since: now}
	case s != nil && now.Sub(s.since) >= longestDifference-c.Timeout: // the reads take different times
		c.report(ctx, name, s, leader)
	}
}

// report warns from time to time, and renews the conflict in the job's control.
func (c *comparer) report(ctx actor.Context, name string, s *suspect, leader Record) {
	var own Record
	own.describeTimes(c.jobs[name].Plan)
	if !ctx.Now().Before(s.warnAt) {
		s.warnAt = ctx.Now().Add(warningPause)
		c.Log(observe.TimesDiffer{Name: name, Own: own.times(), Leader: leader.times()})
	}
	const lifetime = 2*comparisonPause + time.Minute // it outlasts one round that fails
	conflict := job.NewConflict(c.Label, own.times(), (time.Duration(c.Wall()) + lifetime).Milliseconds())
	control := notestore.NoteConfig{Env: c.Env, Name: job.ControlName(name), ReplyTo: ctx.Self()}
	ctx.Spawn("amend "+control.Name, notestore.NewAmend(control, job.Change(func(c *job.Control) {
		c.Name, c.Conflict = job.HiddenName(name, control.Name), conflict
	})))
}

// hasTimesOf reports whether a record has the times of the plan. It compares the next ticks of cron
// expressions, because both they and their zones have several spellings, such as UTC and Etc/UTC.
func (p *Plan) hasTimesOf(r Record, now Moment) bool {
	var own Record
	own.describeTimes(p)
	if r.When == job.Shorten(own.When, maxWhen) && r.Zone == job.Shorten(own.Zone, maxZone) {
		return true
	}
	stored, err := NewPlan("", r.Cron(), Options{})
	if err != nil || p.when.kind != cron {
		return false
	}
	const compared = 100
	for range compared {
		own, hasOwn := p.Next(now)
		next, hasNext := stored.Next(now)
		if !hasOwn || !hasNext || own != next {
			return !hasOwn && !hasNext
		}
		now = next
	}
	return true
}

// times returns the times of the record for people.
func (r Record) times() string {
	if r.Zone == "" {
		return r.When
	}
	return r.When + " " + r.Zone
}
