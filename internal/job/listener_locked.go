package job

import (
	"maps"
	"slices"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/observe"
)

// lockedReads read controls under their leases, while the store refuses reads without a lease. That
// needs no permission beyond those of v0.3, so a process with too few still runs its jobs, and
// still obeys a pause.
//
// Invariant: each control has at most one read under way, and none began before the last ordinary
// read that has succeeded. So no gate receives an older text after a newer one.
type lockedReads struct {
	byActor   map[actor.Ref]lockedRead
	byControl map[string]actor.Ref
}

type lockedRead struct {
	control string
	asked   []*subscription // when it began
}

// begin reads a control for the subscriptions in asked. The listener then receives one [Amended].
func (r *lockedReads) begin(ctx actor.Context, env Env, control string, asked []*subscription) {
	if r.byControl[control] != nil {
		return
	}
	if r.byControl == nil {
		r.byActor, r.byControl = make(map[actor.Ref]lockedRead), make(map[string]actor.Ref)
	}
	env.Sink = observe.Discard
	ref := ctx.Spawn("read "+control, NewAmend(NoteConfig{Env: env, Name: control, ReplyTo: ctx.Self()}, nil))
	r.byActor[ref], r.byControl[control] = lockedRead{control, asked}, ref
}

// answered serves the gates, unless the read has failed. The listener then tries again.
func (r *lockedReads) answered(ctx actor.Context, m Amended) {
	read, ok := r.byActor[m.From]
	if !ok {
		return
	}
	delete(r.byActor, m.From)
	delete(r.byControl, read.control)
	if m.Err != nil {
		return
	}
	for _, s := range read.asked {
		s.serve(ctx, backend.Note{Version: m.Version, Text: m.Text})
	}
}

// cancel abandons all reads.
func (r *lockedReads) cancel(ctx actor.Context) {
	if len(r.byControl) == 0 {
		return
	}
	for _, control := range slices.Sorted(maps.Keys(r.byControl)) {
		ctx.Send(r.byControl[control], Close{})
	}
	*r = lockedReads{}
}
