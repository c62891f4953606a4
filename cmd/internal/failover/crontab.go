package failover

import (
	"context"
	"errors"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/client/access"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/job/cronnote"
	"github.com/simba-go/simba/term"
)

// A Crontab is the part that one process has in a crontab. It is safe for concurrent use.
type Crontab struct {
	store      store
	process    uint64
	differed   bool          // at the start, the last active process had different lines
	returning  atomic.Bool   // the process has lost its session a short time ago
	elected    chan struct{} // closed when election is set
	dispatcher actor.Ref
	election   *simba.Election
	snapshots  sync.Map // by name, the [simba.ScheduleSnapshot] of each line while this process is active
	done       chan struct{}
	err        error // set before done is closed
}

// Start contends for a crontab, and runs lines while this process is active. The caller must call
// [Crontab.Stop], and then close the client.
func Start(ctx context.Context, config Config, lines []Line) (*Crontab, error) {
	parts := access.Of(config.Client)
	parts.MarkAsTool()
	c := &Crontab{store: newStore(config.Client, config.Name, config.Log), done: make(chan struct{})}
	claims, err := c.store.claims(ctx)
	if errors.Is(err, backend.ErrNoExtendedNotes) {
		return nil, err
	}
	c.differed = claims.Version != "" && claims.Version != versionOf(lines)
	d := &dispatcher{
		Config: config, crontab: c, env: parts.Env, label: job.ShortLabel(parts.Label),
		process: 1 + rand.Uint64N(1<<52), machine: actor.NewMachine(Table),
		lines: map[string]*line{}, writer: newWriter(parts.Env),
	}
	c.dispatcher = parts.System.Spawn("crontab "+config.Name, actor.AbortOnPanic(d))
	c.Update(lines)
	c.process, c.elected = d.process, make(chan struct{})
	defer close(c.elected)
	go c.showPresence(config.Client)
	c.election, err = config.Client.Run(cronnote.ActiveName(config.Name), c.lead)
	if err != nil {
		return nil, err
	}
	return c, nil
}

// lead is the task of the election.
func (c *Crontab) lead(ctx context.Context, t *simba.Term) error {
	if c.defersToFormer(ctx) {
		<-c.elected
		return c.election.StepDown(ctx, settleRounds*c.store.actor.Timeout)
	}
	left := make(chan struct{})
	c.dispatcher.Tell(lead{(*term.Term)(t), left})
	<-ctx.Done()
	c.dispatcher.Tell(leave{})
	select {
	case <-left:
	case <-c.done:
	case <-t.Done():
		c.dispatcher.Tell(leave{})
	}
	return nil
}

// Update replaces the lines. Runs that are under way go on.
func (c *Crontab) Update(lines []Line) { c.dispatcher.Tell(update{lines}) }

// Stop hands the crontab over immediately. It then waits for the runs, each for up to its drain,
// and for their records; but see Config.LeaveRuns. When abort is done, it stops the runs.
func (c *Crontab) Stop(abort context.Context) error {
	go func() { _ = c.election.Stop(abort) }() // Close reports a lease that was not released
	c.dispatcher.Tell(stop{})
	defer context.AfterFunc(abort, func() { c.dispatcher.Tell(stop{now: true}) })()
	<-c.done
	return c.err
}

// Done is closed when Stop has nothing left to wait for. Before Stop, only a bug closes it.
func (c *Crontab) Done() <-chan struct{} { return c.done }

// Schedules returns the state of each line, in any order, or none if this process is not active.
func (c *Crontab) Schedules() (all []simba.ScheduleSnapshot) {
	for _, s := range c.snapshots.Range {
		all = append(all, s.(simba.ScheduleSnapshot))
	}
	return all
}

// Differs returns the label of the active process if it runs different lines, and otherwise "".
func (c *Crontab) Differs(ctx context.Context, lines []Line) (string, error) {
	claims, err := c.store.claims(ctx)
	if err != nil || claims.Version == versionOf(lines) {
		return "", err
	}
	return claims.By, nil
}

// DifferedAtStart reports whether the last active process had different lines when this one started.
func (c *Crontab) DifferedAtStart() bool { return c.differed }

// Unrelated returns the label of the active process if it runs none of lines, and otherwise "".
func (c *Crontab) Unrelated(ctx context.Context, lines []Line) (string, error) {
	active, err := c.store.held(ctx, cronnote.ActiveName(c.store.name))
	if err != nil || len(active) == 0 || len(lines) == 0 {
		return "", err
	}
	if t := c.election.Term(); t != nil {
		return "", nil
	}
	notes, err := c.store.list(ctx)
	if err != nil {
		return "", err
	}
	records := notes.records(c.store.name)
	maps.DeleteFunc(records, func(_ string, r cronnote.Record) bool { return r.Retired != 0 })
	isRun := func(l Line) bool {
		_, ok := records[l.Name]
		return ok
	}
	if len(records) == 0 || slices.ContainsFunc(lines, isRun) { // it may not have written its records yet
		return "", nil
	}
	return active[0].Label, nil
}
