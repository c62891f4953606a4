package failover

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/client/access"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/job/cronnote"
	"github.com/simba-go/simba/internal/job/notestore"
	"github.com/simba-go/simba/internal/schedule"
	"github.com/simba-go/simba/internal/storecall"
)

// AwaitEnd is for a process without --failover. It returns when no process runs the crontab with
// that flag, and the lines continue after the last tick that was claimed. For a crontab that has
// never had the flag, that takes one read. The only error is the cause of ctx.
func AwaitEnd(ctx context.Context, client *simba.Client, name string, lines []Line, log *slog.Logger) error {
	h := handback{store: newStore(client, name, log), parts: access.Of(client), lines: lines, log: log}
	for {
		done, err := h.try(ctx)
		if done {
			return nil
		}
		if err != nil && ctx.Err() == nil {
			h.vacantRounds = 0
			log.Warn("simba: cannot find out whether the crontab runs with --failover", "name", name, "err", err)
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(h.actor.Timeout):
		}
	}
}

// handback is the state of [AwaitEnd].
type handback struct {
	store
	parts        access.Parts
	lines        []Line
	log          *slog.Logger
	warnAt       time.Time
	vacantRounds int // in a row, without an active process
}

func (h *handback) try(ctx context.Context) (done bool, err error) {
	claims, err := h.claims(ctx)
	if errors.Is(err, backend.ErrNoExtendedNotes) || errors.Is(err, backend.ErrPermission) {
		return true, nil // this mode works without such reads, and the other one yields to it
	}
	if err != nil || claims.Token == 0 {
		return err == nil, err
	}
	if spreaders, err := h.spreaders(ctx, allSeats); err != nil || len(spreaders) > 0 {
		return err == nil, err
	}
	active, err := h.held(ctx, cronnote.ActiveName(h.name))
	if err != nil {
		return false, err
	}
	if len(active) > 0 {
		h.vacantRounds = 0
		if now := time.Now(); now.After(h.warnAt) {
			h.warnAt = now.Add(yieldWarnInterval)
			h.log.Warn("simba: waiting, because a process runs this crontab with --failover; "+
				"add that flag here, or stop all such processes to switch the mode", "name", h.name, "process", active[0].Label)
		}
		return false, nil
	}
	if h.vacantRounds++; h.vacantRounds <= settleRounds { // a standby may be about to take over
		return false, nil
	}
	err = h.convert(ctx, claims)
	return err == nil, err
}

// convert gives each line its last tick, marks the records as removed until a schedule takes them
// over, and removes the claims. It can be repeated after an error.
func (h *handback) convert(ctx context.Context, claims cronnote.Claims) error {
	n, err := h.list(ctx)
	if err != nil {
		return err
	}
	now, records := schedule.WallClock(), n.records(h.name)
	ticks, removals := map[string]notestore.Edit{}, map[string]notestore.Edit{}
	for _, l := range h.lines {
		r := records[l.Name]
		if !r.Failover || !l.isDescribedBy(r) {
			continue
		}
		// A schedule would take a whole minute that is not one of its times for an edit.
		tick := job.TickText(int64(max(claims.Peak+1, min(r.Next-1, now))))
		if p := r.Pending; p.Waits() && l.after(p.Tick) > claims.Peak {
			tick = job.TickText(int64(p.Tick - 1))
		}
		ticks[l.SpreadName] = editFunc(func(old string) string { return cmp.Or(old, tick) })
		if l.Exclusive && len(r.Runners) > 0 {
			delete(ticks, l.SpreadName) // its run holds that lease
		}
	}
	for name, r := range records {
		if r.Failover && r.Retired == 0 {
			removals[job.RunsName(name)] = cronnote.Change(func(r *cronnote.Record) {
				if r.Pending.Waits() {
					r.Next = r.Pending.Tick
				}
				r.Retired, r.Pending = now, cronnote.Pending{}
			})
		}
	}
	for _, edits := range []map[string]notestore.Edit{ticks, removals} {
		if err := h.apply(ctx, edits); err != nil {
			return err
		}
	}
	return h.apply(ctx, map[string]notestore.Edit{cronnote.ActiveName(h.name): notestore.Replace("")})
}

// apply edits notes, which are given by their leases.
func (h *handback) apply(ctx context.Context, edits map[string]notestore.Edit) error {
	for leases := range slices.Chunk(slices.Sorted(maps.Keys(edits)), maxWrites) {
		answers := make(storecall.Replies, len(leases))
		for _, lease := range leases {
			note := notestore.NoteConfig{Env: h.parts.Env, Name: lease, ReplyTo: answers}
			h.parts.System.Spawn("amend "+lease, notestore.NewAmend(note, edits[lease]))
		}
		for range leases {
			select {
			case <-ctx.Done():
				return context.Cause(ctx)
			case answer := <-answers:
				if err := answer.(notestore.Amended).Err; err != nil {
					return err
				}
			}
		}
	}
	return nil
}
