package schedule

import (
	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/job/notestore"
)

// recorder reads and writes the [Record] of a durable schedule, which waits for each update. The
// actor of the note repeats a call that has failed.
//
// Invariant: it holds the lease of the record from load until close, and awaits only its last update.
type recorder struct {
	*env
	note    actor.Ref // has the record; nil between terms, and if the store keeps no record
	mover   actor.Ref // receives a checkpoint that is in the way of the tick, or nil
	id      uint64    // of the last update
	purpose purpose   // of that update, until the store has confirmed it
}

// purpose says why the recorder makes an update, and so what follows it.
type purpose uint8

const (
	noUpdate  purpose = iota // none, or the schedule does not wait for it
	loading                  // a term begins
	moving                   // a checkpoint makes way for the tick
	planning                 // the next tick has changed
	skipping                 // ticks get no run, or the last one is written again
	beginning                // an attempt is about to begin
	ending                   // an attempt has ended
	removing                 // the program has stopped the job
)

func (r *recorder) isOpen() bool { return r.note != nil }

// load reads the record of the last leader.
func (r *recorder) load(ctx actor.Context) {
	r.note = r.open(ctx, job.RunsName(r.Name))
	r.update(ctx, r.note, nil, loading)
}

func (r *recorder) save(ctx actor.Context, record Record, p purpose) {
	r.update(ctx, r.note, notestore.Replace(record.text()), p)
}

// moveCheckpoint copies a checkpoint from the note of the name, before the first tick replaces it.
func (r *recorder) moveCheckpoint(ctx actor.Context, text string) {
	r.mover = r.open(ctx, job.CheckpointName(r.Name))
	r.update(ctx, r.mover, notestore.Replace(text), moving)
}

func (r *recorder) open(ctx actor.Context, name string) actor.Ref {
	return ctx.Spawn("note "+name, notestore.NewNote(r.noteConfig(ctx, name)))
}

func (r *recorder) update(ctx actor.Context, note actor.Ref, edit notestore.Edit, p purpose) {
	r.send(ctx, note, notestore.Update{Edit: edit}, p)
}

// send gives an update its ID, and sends it.
func (r *recorder) send(ctx actor.Context, note actor.Ref, u notestore.Update, p purpose) {
	r.id, r.purpose = r.id+1, p
	u.ID = r.id
	ctx.Send(note, u)
}

func (r *recorder) awaits(m notestore.Result) bool { return m.ID == r.id && r.purpose != noUpdate }

// confirmed ends the last update, and returns its purpose.
func (r *recorder) confirmed(ctx actor.Context) purpose {
	p := r.purpose
	r.purpose = noUpdate
	closeNote(ctx, &r.mover)
	return p
}

// close releases the leases of the notes, and ignores the answers that are under way.
func (r *recorder) close(ctx actor.Context) {
	r.purpose = noUpdate
	closeNote(ctx, &r.note)
	closeNote(ctx, &r.mover)
}
