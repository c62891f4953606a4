package backend

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"strings"

	"github.com/simba-go/simba/actor"
)

// Serve turns a blocking driver into the behaviour of one actor that speaks the protocol.
//
// Each call runs on its own goroutine, so a slow call never delays a renewal. The context of the call ends
// after the request's timeout or with the actor.
//
// Serve passes [ErrExpired] on unchanged and wraps any other error with the name of the request. It also answers
// with an error if the driver panics (the error then matches [*actor.PanicError]), or returns a result that breaks
// its contract.
//
// If the driver is a [Watcher], its Watch runs as long as a name has a subscriber. When Watch fails, the
// actor reports the error and calls Watch again after a back-off that grows from 100 ms to 10 s.
func Serve(driver Driver) actor.Behavior { return newServer(driver) }

func newServer(driver Driver) *server {
	watcher, _ := driver.(Watcher)
	return &server{driver: driver, watchLoop: newWatchLoop(watcher)}
}

// server is the actor of [Serve].
type server struct {
	driver    Driver
	watchLoop *watchLoop
	exchanger Exchanger         // nil unless the actor is from ServeExchanger or ServeExtended
	notes     ExtendedNoteStore // nil unless the actor is from ServeExtended
	counts    CountingStore     // nil unless the actor is from ServeCounting
	warnTo    actor.Ref         // from the last OpenRequest; may be nil
	pairing   pairing
}

func (s *server) Receive(ctx actor.Context, msg actor.Message) {
	if s.exchanger != nil && s.pair(ctx, msg) {
		return
	}
	switch m := msg.(type) {
	case actor.Started:
		s.watchConnections(ctx)
	case actor.Stopping: // the actor system cancels the calls
	case *ConnectionBroken:
		s.connectionBroken(ctx, m)
	case *OpenRequest:
		s.open(ctx, m)
	case *RenewRequest:
		s.renew(ctx, m)
	case *AcquireRequest:
		s.acquire(ctx, m)
	case *ReleaseRequest:
		s.release(ctx, m)
	case *exchanged:
		m.answer(ctx)
	case *CloseRequest:
		s.close(ctx, m)
	case *InspectRequest:
		s.inspect(ctx, m)
	case *NoteRequest:
		s.note(ctx, m)
	case *ReadNotesRequest:
		s.readNotes(ctx, m)
	case *ListNotesRequest:
		s.listNotes(ctx, m)
	case *WriteNotesRequest:
		s.writeNotes(ctx, m)
	case *SweepNotesRequest:
		s.sweepNotes(ctx, m)
	case *CountRequest:
		s.count(ctx, m)
	case *WatchRequest:
		s.watchLoop.update(ctx, m)
	case *namesFreed:
		s.watchLoop.notify(ctx, m)
	case *Granted:
		s.watchLoop.subscribers.Granted(ctx, m)
	case *watchEnded:
		s.watchLoop.ended(ctx, m)
	case retryWatch:
		s.watchLoop.retry(ctx)
	case endWatch:
		s.watchLoop.end()
	default:
		ctx.Report(fmt.Errorf("simba: backend: unexpected message %T: want a pointer to a request of the protocol", msg))
	}
}

func (s *server) open(ctx actor.Context, m *OpenRequest) {
	s.warnTo = m.WarnTo
	call(s, ctx, "open", m.Call, func(ctx context.Context) (Grant, error) {
		grant, err := s.driver.Open(ctx, m.Lease, m.Label)
		if err == nil && grant.Session == "" {
			err = errors.New("the driver returned a session without an id")
		}
		return grant, err
	}, func(grant Grant, err error) actor.Message {
		answer := &OpenAnswer{
			ID: m.ID, Err: err, Grant: grant,
			Exchanges: s.exchanger != nil, ExtendedNotes: s.notes != nil, Counts: s.counts != nil,
		}
		if limiter, ok := s.driver.(BatchLimiter); ok {
			answer.BatchLimits = limiter.BatchLimits()
		}
		return answer
	})
}

func (s *server) renew(ctx actor.Context, m *RenewRequest) {
	call(s, ctx, "renew", m.Call, func(ctx context.Context) (Renewal, error) {
		renewal, err := s.driver.Renew(ctx, m.Session, m.Known, m.Full)
		if err == nil && !renewal.Complete && renewal.Revision != 0 && (m.Full || renewal.Revision != m.Known) {
			err = errors.New("the driver omitted the list of leases, but the caller does not know this revision")
		}
		return renewal, err
	}, func(renewal Renewal, err error) actor.Message {
		return &RenewAnswer{ID: m.ID, Err: err, Renewal: renewal}
	})
}

func (s *server) acquire(ctx actor.Context, m *AcquireRequest) {
	if len(m.Notes) > 0 {
		s.exchangeNotes(ctx, nil, m)
		return
	}
	call(s, ctx, "acquire", m.Call, func(ctx context.Context) ([]Outcome, error) {
		outcomes, err := s.driver.Acquire(ctx, m.Session, m.Names, m.Mode)
		if err == nil {
			err = checkOutcomes(m.Names, outcomes)
		}
		return outcomes, err
	}, func(outcomes []Outcome, err error) actor.Message {
		return &AcquireAnswer{ID: m.ID, Err: err, Outcomes: outcomes}
	})
}

func (s *server) release(ctx actor.Context, m *ReleaseRequest) {
	if len(m.Notes) > 0 {
		s.exchangeNotes(ctx, m, nil)
		return
	}
	call(s, ctx, "release", m.Call, func(ctx context.Context) (struct{}, error) {
		return struct{}{}, s.driver.Release(withRelease(ctx, m), m.Session, m.Leases)
	}, func(_ struct{}, err error) actor.Message {
		return &ReleaseAnswer{ID: m.ID, Err: err}
	})
}

func (s *server) close(ctx actor.Context, m *CloseRequest) {
	call(s, ctx, "close", m.Call, func(ctx context.Context) (struct{}, error) {
		return struct{}{}, s.driver.CloseSession(ctx, m.Session)
	}, func(_ struct{}, err error) actor.Message {
		return &CloseAnswer{ID: m.ID, Err: err}
	})
}

func (s *server) inspect(ctx actor.Context, m *InspectRequest) {
	call(s, ctx, "inspect", m.Call, func(ctx context.Context) ([]Holder, error) {
		holders, err := s.driver.Inspect(ctx, m.Names)
		if err == nil {
			err = checkHolders(m.Names, holders)
		}
		return holders, err
	}, func(holders []Holder, err error) actor.Message {
		return &InspectAnswer{ID: m.ID, Err: err, Holders: holders}
	})
}

func (s *server) note(ctx actor.Context, m *NoteRequest) {
	notes, ok := s.driver.(NoteStore)
	call(s, ctx, "note", m.Call, func(ctx context.Context) (noteResult, error) {
		if !ok {
			return noteResult{}, ErrNoNotes
		}
		note, held, err := notes.PutNote(ctx, m.Session, m.Lease, m.Note)
		if !held {
			note = Note{}
		}
		if err == nil && len(note.Text) > MaxNote {
			err = fmt.Errorf("the note of %q has %d bytes; want at most %d", m.Lease.Name, len(note.Text), MaxNote)
		}
		return noteResult{note, held}, err
	}, func(r noteResult, err error) actor.Message {
		return &NoteAnswer{ID: m.ID, Err: err, Held: r.held, Note: r.note}
	})
}

// noteResult is the result of [NoteStore.PutNote].
type noteResult struct {
	note Note
	held bool
}

// call runs work on its own goroutine and sends the answer. It answers in every case, also after a panic:
// without an answer, the sender would wait for its timeout.
func call[T any](s *server, ctx actor.Context, request string, c Call,
	work func(context.Context) (T, error), answer func(T, error) actor.Message) {
	if err := c.Check(request); err != nil {
		var zero T
		ctx.Send(c.ReplyTo, answer(zero, err))
		return
	}
	warnTo := s.warnTo
	ctx.Go(func(ctx context.Context) actor.Message {
		if warnTo != nil {
			ctx = context.WithValue(ctx, warnKey{}, warnTo)
		}
		ctx, cancel := context.WithTimeout(ctx, c.Timeout) //deterministic:ignore it is on the driver's goroutine
		defer cancel()
		result, err := recoverPanic(ctx, request, work)
		if err != nil && !errors.Is(err, ErrExpired) {
			err = fmt.Errorf("simba: backend: %s: %w", request, err)
		}
		return actor.Reply{To: c.ReplyTo, Message: answer(result, err)}
	})
}

// recoverPanic calls work and turns a panic into an error. The actor system recovers panics too, but cannot
// answer the request.
func recoverPanic[T any](ctx context.Context, where string, work func(context.Context) (T, error)) (result T, err error) {
	defer func() {
		if v := recover(); v != nil {
			err = &actor.PanicError{Where: where, Value: v, Stack: debug.Stack()}
		}
		if err != nil {
			var zero T
			result = zero // drivers may return anything beside an error
		}
	}()
	return work(ctx)
}

// shortenLabel cuts a label that no client would have written. An error would hide the holder.
func shortenLabel(h *Holder) {
	const maxLabel = 1024
	if len(h.Label) > maxLabel {
		h.Label = strings.ToValidUTF8(h.Label[:maxLabel-len("...")], "") + "..."
	}
}

// checkOutcomes returns an error unless there is a valid outcome for each name, in order. It shortens labels.
func checkOutcomes(names []string, outcomes []Outcome) error {
	if len(outcomes) != len(names) {
		return fmt.Errorf("the driver returned %d outcomes for %d names", len(outcomes), len(names))
	}
	for i, o := range outcomes {
		shortenLabel(&outcomes[i].Holder)
		switch {
		case o.Name != names[i]:
			return fmt.Errorf("the driver returned the outcome of %q where it should return that of %q", o.Name, names[i])
		case o.Won && o.Token == 0:
			return fmt.Errorf("the driver returned the token 0 for %q", o.Name)
		case o.Won && o.Token > MaxToken:
			return fmt.Errorf("the driver returned the token %d for %q; want at most %d", o.Token, o.Name, uint64(MaxToken))
		case o.Won && o.Queued:
			return fmt.Errorf("the driver returned that the session owns %q and waits for it", o.Name)
		}
	}
	return nil
}

// checkHolders returns an error unless there is a holder for each name, in order. It shortens labels.
func checkHolders(names []string, holders []Holder) error {
	for i := range holders {
		shortenLabel(&holders[i])
	}
	if len(names) == 0 {
		return nil
	}
	if len(holders) != len(names) {
		return fmt.Errorf("the driver returned %d holders for %d names", len(holders), len(names))
	}
	for i, h := range holders {
		if h.Name != names[i] {
			return fmt.Errorf("the driver returned the holder of %q where it should return that of %q", h.Name, names[i])
		}
	}
	return nil
}
