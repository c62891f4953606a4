package permit

import (
	"strconv"
	"strings"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/notecall"
	"github.com/simba-go/simba/term"
)

// The stored format of a limit.
const (
	limitPrefix  = "limit "
	firstReaders = 16 // the limit of a read-write lock that has no note
)

// limit is the number of slots, which the note of the queue has. The readers of a read-write lock
// raise it as they need, so that a writer need not read all slots.
//
// Invariant: it calls the store only while the turn is Checking or Overtaking. Only the holder of the
// queue changes the note, so inForce is exact from Checking until the turn ends. A reader that has
// not read the note knows a lower bound.
//
// The readers' limit begins at 16, because Kubernetes, NATS and S3 need a request for each slot
// that a writer reads.
type limit struct {
	*env
	inForce int    // 0 if the note is not valid
	version uint64 // of the note

	calls   notecall.Client
	callID  uint64       // of the last call, in noteCalls
	offer   backend.Note // what the call writes; version 0 only reads
	timer   actor.Timer  // repeats the call, if it has failed or gets no answer
	peeking bool         // the call is that of peek
}

// limitTimeUp is the message of the limit's timer.
type limitTimeUp struct{}

func newLimit(e *env) limit {
	// The limit's own timer ends a call that gets no answer.
	calls := notecall.Client{Store: e.Store, Timeout: e.Params.RenewInterval, Paced: true, NewID: e.newID}
	return limit{env: e, calls: calls}
}

// first returns the note that puts n in force only if there is no note yet.
func (l *limit) first(n int) backend.Note { return limitNote(1, n) }

// next returns the note that replaces the limit in force with n.
func (l *limit) next(n int) backend.Note { return limitNote(l.version+1, n) }

func limitNote(version uint64, n int) backend.Note {
	return backend.Note{Version: version, Text: limitPrefix + strconv.Itoa(n)}
}

// send writes offer under the term of the queue, and reads the note that the store has then.
func (l *limit) send(ctx actor.Context, queue *term.Term, offer backend.Note) {
	l.cancel()
	request := l.calls.Begin(ctx, queue, offer)
	l.offer, l.callID = offer, request.ID
	l.noteCalls[l.callID] = l.prefix
	ctx.Send(l.Store, request)
	l.repeatAfter(ctx, l.calls.Timeout)
}

// peek reads the note without the term of the queue.
func (l *limit) peek(ctx actor.Context) {
	l.callID, l.peeking = l.newID(), true
	l.noteCalls[l.callID] = l.prefix
	ctx.Send(l.Store, &backend.ReadNotesRequest{
		Call:  backend.Call{ID: l.callID, ReplyTo: ctx.Self(), Timeout: l.calls.Timeout},
		Names: []string{l.prefix + queueWord},
	})
	l.repeatAfter(ctx, l.calls.Timeout)
}

func (l *limit) repeatAfter(ctx actor.Context, d time.Duration) {
	stopTimer(&l.timer)
	l.timer = l.after(ctx, d, limitTimeUp{})
}

// cancel abandons the call and its repetition.
func (l *limit) cancel() {
	l.calls.Cancel()
	l.peeking = false
	delete(l.noteCalls, l.callID)
	stopTimer(&l.timer)
}

// assumeFirstReaders sets the least limit that a read-write lock can have.
func (l *limit) assumeFirstReaders() { l.inForce, l.version = firstReaders, 0 }

// assumeAllSlots sets the limit of a read-write lock whose note tells nothing.
func (l *limit) assumeAllSlots() { l.inForce = MaxSlots }

// parse sets the limit from the note that the store has.
func (l *limit) parse(note backend.Note) {
	if note.Version == 0 && !l.isSemaphore {
		l.assumeFirstReaders()
		return
	}
	n, _ := strconv.Atoi(strings.TrimPrefix(note.Text, limitPrefix))
	if note.Text != "" && n < 1 {
		job.WarnUnreadable(l.Sink, l.prefix+queueWord)
	}
	l.inForce, l.version = min(max(n, 0), MaxSlots), note.Version
	if !l.isSemaphore && n < firstReaders {
		l.assumeAllSlots() // an invalid note must not hide a reader
	}
}
