package operator

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/job/notestore"
	"github.com/simba-go/simba/session"
)

// keptPauses has the last pause or resume of each control that a listener has read, and writes it
// back if the store may have lost it (ADR 65).
//
// Invariant: no gate gets a control that lacks such a command because of a reported loss.
type keptPauses struct {
	notestore.Env
	byControl map[string]*keptPause
}

// pauseState has the fields of a control that a pause and a resume write.
type pauseState struct {
	pause         job.Pause
	resumed, skip int64
}

// follows reports whether the last pause or resume in c is older than that of s.
func (s pauseState) follows(c job.Control) bool {
	if isResumed := s.resumed >= max(s.pause.Since, 1); isResumed {
		return c.Resumed < s.resumed && c.Pause.Since <= s.resumed
	}
	return c.Pause.ID != s.pause.ID && c.Pause.Since <= s.pause.Since && c.Resumed < s.pause.Since
}

// keptPause is the state of one control.
type keptPause struct {
	pauseState
	name    string        // of the job or group
	version uint64        // of the note that had it
	seenAt  actor.Instant // the store had it then, or later
	writer  actor.Ref     // writes it back, or nil
	// unseen counts the polls with a live session since the pause has vanished from the store, or
	// since the last gate has left. A loss is reported within that time, or is not the cause.
	unseen   int
	vanished bool
}

// pollsUntilReport is the number of polls in which a live session renews at least once.
const pollsUntilReport = 2

// MaxWriteBackTime is how long new leaders and operators leave to the last leaders, after grants
// have resumed.
const MaxWriteBackTime = time.Second

func (k *keptPauses) session() session.Snapshot {
	if k.View != nil {
		if s := k.View(); s != nil {
			return *s
		}
	}
	return session.Snapshot{}
}

// accept takes the note of a control from a read that began at sentAt, and reports whether gates
// may get it. Otherwise a later read decides.
func (k *keptPauses) accept(ctx actor.Context, control string, note backend.Note, sentAt actor.Instant) bool {
	p := k.byControl[control]
	if p == nil && note.Text == "" {
		return true
	}
	c := job.ParseControl(note.Text)
	if p != nil && p.follows(c) {
		k.writeBackIfLost(ctx, control, p)
		// An operator's next command has a greater version, even if its clock is behind.
		if p.writer != nil || note.Version <= p.version && p.unseen < pollsUntilReport {
			p.vanished = true
			return false
		}
	}
	if p != nil && p.writer != nil {
		return true
	}
	delete(k.byControl, control)
	if c.Pause.ID != 0 || c.Resumed != 0 {
		stem, _ := job.Stem(control)
		state := pauseState{c.Pause, c.Resumed, c.Skip}
		k.byControl[control] = &keptPause{pauseState: state, name: cmp.Or(c.Name, stem), version: note.Version, seenAt: sentAt}
	}
	return true
}

// poll writes pauses back, or forgets them. It is called once per Timeout.
func (k *keptPauses) poll(ctx actor.Context, s *subscribers) {
	isLive := k.session().State == session.Live
	for _, control := range slices.Sorted(maps.Keys(k.byControl)) {
		p, isListenedTo := k.byControl[control], s.byControl[control] != nil
		k.writeBackIfLost(ctx, control, p)
		if p.writer != nil || isListenedTo && !p.vanished {
			continue
		}
		if isLive {
			p.unseen++
		}
		s.markStale(control)
		if !isListenedTo && p.unseen >= pollsUntilReport {
			delete(k.byControl, control)
		}
	}
}

func (k *keptPauses) writeBackIfLost(ctx actor.Context, control string, p *keptPause) {
	if loss := k.session().Loss; p.writer != nil || loss.At == 0 || loss.At < p.seenAt {
		return
	}
	kept, name := p.pauseState, job.HiddenName(p.name, control)
	config := notestore.NoteConfig{Env: k.Env, Name: control, Retry: true, ReplyTo: ctx.Self()}
	p.writer = ctx.Spawn("amend "+control, notestore.NewAmend(config, job.Change(func(c *job.Control) {
		if kept.follows(*c) {
			c.Name, c.Pause, c.Resumed, c.Skip = name, kept.pause, kept.resumed, max(c.Skip, kept.skip)
		}
	})))
}

// written takes the result of a write-back. A failed one is repeated.
func (k *keptPauses) written(ctx actor.Context, m notestore.Amended, s *subscribers) {
	if m.Err != nil {
		return
	}
	for control, p := range k.byControl { //deterministic:ignore only one has this writer
		if p.writer != m.From {
			continue
		}
		if m.Written { // a different leader may have read the control without the pause
			ctx.Spawn("request "+control, NewRequest(k.Env, p.name, func(*job.Control) {}, ignoreReply{}))
		}
		*p = keptPause{pauseState: p.pauseState, name: p.name, version: m.Version, seenAt: ctx.Now()}
		s.serveAgain(control) // the note may be as a gate has read it, but lack that gate's confirmation
	}
}

// writeBackTime returns for how long reads must wait, because the store has just begun to grant
// leases again. A different process may be writing a pause back, which only that one has seen.
func (k *keptPauses) writeBackTime(ctx actor.Context) time.Duration {
	resumed := k.session().Loss.GrantsResume
	if resumed == 0 || ctx.Now() < resumed {
		return 0
	}
	return max(resumed.Add(min(k.Timeout, MaxWriteBackTime)).Sub(ctx.Now()), 0)
}
