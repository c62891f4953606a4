package failover

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/access"
	"github.com/simba-go/simba/internal/cronnote"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/term"
)

// A Crontab is the part that one process has in a crontab. It is safe for concurrent use.
type Crontab struct {
	store      store
	dispatcher actor.Ref
	election   *simba.Election
	snapshots  sync.Map // by name, the [simba.ScheduleSnapshot] of each line while this process is active
	done       chan struct{}
	err        error // set before done is closed
}

// Start contends for a crontab, and runs lines while this process is active. The caller must call
// [Crontab.Stop], and then close the client.
func Start(ctx context.Context, config Config, lines []Line) (*Crontab, error) {
	parts := access.Client(config.Client)
	c := &Crontab{store: newStore(config.Client, config.Name), done: make(chan struct{})}
	if _, err := c.store.claims(ctx); errors.Is(err, backend.ErrNoExtendedNotes) {
		return nil, err
	}
	d := &dispatcher{
		Config: config, crontab: c, env: parts.Env, label: job.ShortLabel(parts.Label),
		process: 1 + rand.Uint64N(1<<52), machine: actor.NewMachine(Table),
		lines: map[string]*line{}, writer: newWriter(parts.Env),
	}
	c.dispatcher = parts.System.Spawn("crontab "+config.Name, actor.AbortOnPanic(d))
	c.Update(lines)
	go showPresence(config.Client, cronnote.PresenceName(config.Name, d.process))
	var err error
	c.election, err = config.Client.Run(cronnote.ActiveName(config.Name), c.lead)
	if err != nil {
		return nil, err
	}
	return c, nil
}

// showPresence holds a lease whenever the client has a session, until the client is closed.
func showPresence(client *simba.Client, name string) {
	for {
		lock, err := client.Lock(context.Background(), name)
		switch {
		case errors.Is(err, simba.ErrClosed):
			return
		case err != nil:
			time.Sleep(time.Second)
		default:
			<-lock.Done()
			_ = lock.Release(context.Background()) // the release continues after an error
		}
	}
}

// lead is the task of the election.
func (c *Crontab) lead(ctx context.Context, t *simba.Term) error {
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
// and for their records. When abort is done, it stops the runs.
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
