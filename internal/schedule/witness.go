package schedule

import (
	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/job/notestore"
	"github.com/simba-go/simba/session"
)

// witness is an actor that starts when a partition's term has ended with a waiting tick. If a loss
// was the reason, it sets [Record.Checked], so that the next owner runs that tick. Other jobs
// need none, because their last leader contends again; see askLastLeader.
type witness struct {
	config Config
	vouch  vouch
	amend  actor.Ref
}

// witnessIntervals is the number of renew intervals after an outage and after the return of grants
// for which a witness waits. The next owner may keep the record locked.
const witnessIntervals = 3

// leaveWitness follows the end of a term.
func (s *schedule) leaveWitness(ctx actor.Context) {
	if !s.IsPartition || !s.recordNote.isOpen() || s.Plan.Attempts > 1 || s.term.Valid() {
		return
	}
	// A run whose jitter has ended in the outage has not begun, because its record was not confirmed.
	if r, _ := ParseRecord(s.recordNote.Text()); !r.Running && r.Next != 0 && r.Next <= s.wallNow(ctx) {
		ctx.Spawn("witness "+s.Name, &witness{config: s.Config, vouch: vouch{r, s.lossRepair.validUntil, s.Loss, s.Wall}})
	}
}

// Receive handles one message.
func (w *witness) Receive(ctx actor.Context, msg actor.Message) {
	c := &w.config
	switch msg.(type) {
	case actor.Started:
		note := notestore.NoteConfig{Env: c.noteEnv(), Name: job.RunsName(c.Name), Retry: true, ReplyTo: ctx.Self()}
		w.amend = ctx.Spawn("amend "+note.Name, notestore.NewAmend(note, w.vouch))
	case notestore.Amended:
		patience := witnessIntervals * c.Timeout
		if c.Wall()-Moment(c.LastOutage.Load()) > Moment(patience) && ctx.Now() > c.Loss().GrantsResume.Add(patience) {
			ctx.Send(w.amend, notestore.Close{})
		}
	case actor.Exited:
		ctx.Stop()
	}
}

// vouch is a [notestore.Edit] that sets [Record.Checked], if the store still has the record of a term
// that has lasted until the loss.
type vouch struct {
	own        Record // the last one that the store has confirmed to that term
	validUntil actor.Instant
	loss       func() session.Loss
	wall       func() Moment
}

// Apply implements [notestore.Edit].
func (e vouch) Apply(old string) (string, bool) {
	r, _ := ParseRecord(old)
	isSame := r.Writer == e.own.Writer && r.Next == e.own.Next && r.Owed == e.own.Owed && !r.Running
	if !isSame || !e.loss().Interrupted(e.validUntil) {
		return old, false
	}
	r.Checked = e.wall()
	return r.text(), true
}
