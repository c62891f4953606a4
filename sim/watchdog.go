package sim

import (
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/election"
	"github.com/simba-go/simba/internal/watchdog"
	"github.com/simba-go/simba/term"
)

// callsPerLimit is how often a healthy task calls its watchdog within the limit.
const callsPerLimit = 2

// The messages of a host about the watchdog of a run.
type (
	nextProgress struct{ run int }
	stallDue     struct{ run int }
)

// watchedRun is the state of a run with [TaskRun.Watchdog].
type watchedRun struct {
	watchdog     *watchdog.Watchdog
	hangsAt      actor.Instant
	lastProgress actor.Instant
	checks       int // of the host, since the run has begun to hang
}

// startWatchdog gives the run the watchdog of a real client.
func (h *fakeHost) startWatchdog(ctx actor.Context) {
	t, node := h.taskTerm, h.election.client.Node
	run := &watchedRun{hangsAt: actor.MaxInstant}
	if h.taskRun.HangsAfter > 0 {
		run.hangsAt = ctx.Now().Add(h.taskRun.HangsAfter)
	}
	term.BeginWork(t, term.UnknownGoroutine)
	run.watchdog = term.AddWatchdog(t, watchdog.New(watchdog.Config{
		Clock: node,
		Spawn: func(b actor.Behavior) actor.Ref { return node.Spawn("watchdog of "+h.name, b) },
		Lost:  func() bool { return term.IsLost(t) },
		Stalled: func(ctx actor.Context, limit time.Duration) {
			h.checkStall(ctx, t, run, limit)
			ctx.Send(h.election.ref, election.Stall{Term: t})
		},
	}))
	h.watched = run
	h.progress(ctx, nextProgress{h.runNumber})
}

// progress calls the watchdog, unless the run has begun to hang.
func (h *fakeHost) progress(ctx actor.Context, m nextProgress) {
	run := h.watched
	if run == nil || h.runNumber != m.run {
		return
	}
	if ctx.Now() >= run.hangsAt {
		h.awaitStall(ctx, stallDue(m))
		return
	}
	run.lastProgress = ctx.Now()
	run.watchdog.Set(h.taskRun.Watchdog)
	ctx.After(h.taskRun.Watchdog/callsPerLimit, m)
}

// awaitStall checks that the watchdog notices a hang. It counts timers and not the time, because a
// pause, a sleep or a lag delays the watchdog, too.
func (h *fakeHost) awaitStall(ctx actor.Context, m stallDue) {
	const mostChecks = 40
	run := h.watched
	if run == nil || h.runNumber != m.run || run.watchdog.HasStalled() || term.IsLost(h.taskTerm) {
		return
	}
	if run.checks++; run.checks > mostChecks {
		h.cluster.Monitor.violate(onlyHangsStall, "the run under %s hangs, and its watchdog does not expire", describeTerm(h.taskTerm))
	}
	ctx.After(h.taskRun.Watchdog/8, m)
}

// checkStall checks that only a run that hangs is reported, and not before its time.
func (h *fakeHost) checkStall(ctx actor.Context, t *term.Term, run *watchedRun, limit time.Duration) {
	m := h.cluster.Monitor
	m.Stalls++
	switch now := ctx.Now(); {
	case h.watched != run, now < run.hangsAt:
		m.violate(onlyHangsStall, "the watchdog under %s expires, but no run hangs", describeTerm(t))
	case now < run.lastProgress.Add(limit):
		m.violate(onlyHangsStall, "the watchdog under %s expires %v early", describeTerm(t), run.lastProgress.Add(limit).Sub(now))
	}
}

// exit returns the message about the end of the run, as a real host does.
func (h *fakeHost) exit(t *term.Term) election.TaskExited {
	m := election.TaskExited{Term: t, Err: h.taskRun.Err, Late: !t.Valid()}
	if h.watched == nil {
		return m
	}
	h.watched = nil
	m.Stalled = term.EndWork(t)
	if m.Stalled && m.Late && m.Err == nil {
		m.Err = watchdog.ErrStalled
	}
	return m
}
