package crashloop

import (
	"errors"
	"fmt"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/election"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/job/notecall"
	"github.com/simba-go/simba/internal/job/notestore"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/term"
)

// begin locks the record for a new term, and writes the start unless the task must pause.
func (g *Gate) begin(ctx actor.Context, t *term.Term) {
	g.term = t
	g.owner = owner{
		name:       t.Name(),
		token:      t.Token(),
		elected:    milliseconds(g.Wall()),
		lastOutage: milliseconds(g.LastOutage.Load()),
		survived:   g.Survived.Swap(0),
	}
	name := job.StartsName(t.Name())
	config := notestore.NoteConfig{Env: g.Env, Name: name, Guard: t, Retry: true, ReplyTo: ctx.Self()}
	g.note = ctx.Spawn("note "+name, notestore.NewNote(config))
	g.record(ctx, g.owner.startUnlessPaused)
}

// record makes the task wait for a change that may open its start.
func (g *Gate) record(ctx actor.Context, change func(*job.Starts)) {
	g.isOpen = true
	g.write(ctx, change)
	g.enter(ctx, recording, g.Timeout)
}

// written handles the result of a write. The note's actor repeats one that has failed.
func (g *Gate) written(ctx actor.Context, m notestore.Result) {
	switch {
	case m.ID != g.lastUpdate:
	case g.phase == recording:
		g.recorded(ctx, m)
	case g.phase == settling && m.Err == nil:
		g.isOpen = false
		g.release(ctx)
	}
}

func (g *Gate) recorded(ctx actor.Context, m notestore.Result) {
	starts, isValid := job.ParseStarts(m.Text)
	switch pause := g.owner.pauseLeft(starts); {
	case errors.Is(m.Err, backend.ErrNoNotes):
		g.warn(m.Err)
		g.release(ctx)
	case m.Err != nil:
		g.startUnrecorded(ctx, m.Err)
	case !isValid:
		g.warn(fmt.Errorf("the reserved name %q has a different record", job.StartsName(g.owner.name)))
		g.release(ctx)
	case pause > 0:
		event := observe.TaskDelayed{Name: g.owner.name, Token: g.owner.token, Deaths: starts.Deaths, In: pause}
		g.events(event)
		g.Delayed(event)
		g.isOpen = false
		g.enter(ctx, pausing, pause)
	default:
		g.enter(ctx, proving, Probation)
	}
}

// startUnrecorded lets the task run while the store fails, and goes on trying to record that.
func (g *Gate) startUnrecorded(ctx actor.Context, err error) {
	g.warn(err)
	g.write(ctx, startAt(milliseconds(g.Wall())))
	g.enter(ctx, proving, Probation)
}

func (g *Gate) warn(err error) {
	if g.term.Valid() {
		g.Log(Unrecorded{Name: g.owner.name, Err: err})
	}
}

func (g *Gate) phaseOver(ctx actor.Context) {
	switch g.phase {
	case recording:
		g.startUnrecorded(ctx, notecall.ErrNoAnswer)
	case pausing:
		g.record(ctx, startAt(milliseconds(g.Wall())))
	case proving:
		g.settle(ctx, acquit)
	default:
		g.finish(ctx)
	}
}

// taskExited holds the result back for a moment, because the election may end the term with it.
// The next owner must find the start closed, and the record free.
func (g *Gate) taskExited(ctx actor.Context, m election.TaskExited) {
	switch {
	case g.phase != proving:
	case m.Stalled, g.IsPanic(m.Err):
		g.settle(ctx, withdraw)
	default:
		g.settle(ctx, acquit)
	}
	if g.phase != idle {
		g.enter(ctx, g.phase, min(longestExit, g.term.Remaining()/2))
	}
	g.exit = &m
}

// settle begins the last write of the term.
func (g *Gate) settle(ctx actor.Context, change func(*job.Starts)) {
	g.write(ctx, change)
	g.enter(ctx, settling, Probation)
}

func (g *Gate) release(ctx actor.Context) {
	ctx.Send(g.note, notestore.Close{})
	g.enter(ctx, releasing, longestExit)
}

// finish ends the work for the term, whether or not the store has confirmed it.
func (g *Gate) finish(ctx actor.Context) {
	if g.phase == idle {
		return
	}
	if g.isOpen {
		g.Survived.Store(g.owner.token)
	}
	if g.phase != releasing {
		ctx.Send(g.note, notestore.Close{})
	}
	g.timer.Stop()
	g.phase, g.timer, g.note = idle, nil, nil
}

func (g *Gate) write(ctx actor.Context, change func(*job.Starts)) {
	g.lastUpdate++
	ctx.Send(g.note, notestore.Update{ID: g.lastUpdate, Edit: g.owner.edit(change)})
}

// enter begins a phase that lasts for limit at most.
func (g *Gate) enter(ctx actor.Context, next phase, limit time.Duration) {
	if g.timer != nil {
		g.timer.Stop()
	}
	g.phase, g.timer = next, ctx.After(limit, phaseOver{})
}

func milliseconds(nanoseconds int64) int64 { return nanoseconds / int64(time.Millisecond) }
