package schedule

import (
	"maps"
	"slices"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/internal/job/notestore"
)

// ShutdownTime is for how long after Stop a call of Close shows that both belong to a shutdown.
// It exceeds the 30 s that services commonly wait for their requests.
const ShutdownTime = 40 * time.Second

// Stop tells a schedule, before its election stops, that the program has called Stop.
type Stop struct {
	// Signalled says that the call had a context that was done, so a shutdown is likely.
	Signalled bool
	ReportTo  actor.Ref // from [NewStops]; receives [Stopped] if the schedule writes a last record
}

// Stopped says how to correct the last record of a schedule, once the meaning of its [Stop] is
// known. An update without an edit means that the record is right in that case.
type Stopped struct {
	Note       string           // the name of the record's lease
	IfGoingOn  notestore.Update // the client is still open after ShutdownTime
	IfShutdown notestore.Update // it begins to close before that
}

// CloseBegun says that the recent stops belong to a shutdown, however long that takes.
type CloseBegun struct{}

// FlushStops, sent as an [actor.Request], makes the actor of [NewStops] treat the recent stops as a
// part of the shutdown. The answer comes when it has written their records.
type FlushStops struct{}

// goesOn is the timer for the end of ShutdownTime.
type goesOn struct{ stop *Stopped }

// NewStops returns the actor that tells a removed job from one whose service has shut down. The
// client asks it for [FlushStops] when it closes.
//
// Each correction has one attempt, and none if a new leader has the record.
func NewStops(env notestore.Env) actor.Behavior {
	return &stops{Env: env, recent: make(map[string]*Stopped)}
}

type stops struct {
	notestore.Env
	recent  map[string]*Stopped // by the names of their notes
	closing bool
	writers int
	flusher actor.Ref
}

// Receive handles one message.
func (s *stops) Receive(ctx actor.Context, msg actor.Message) {
	switch m := msg.(type) {
	case Stopped:
		s.recent[m.Note] = &m
		ctx.After(ShutdownTime, goesOn{&m})
	case CloseBegun:
		s.closing = true
	case goesOn:
		switch {
		case s.recent[m.stop.Note] != m.stop:
		case s.closing: // a drain may outlast the record of a removed job
			s.correct(ctx, m.stop.Note, m.stop.IfShutdown)
		default:
			s.correct(ctx, m.stop.Note, m.stop.IfGoingOn)
		}
	case *actor.Request:
		s.flusher = m.ReplyTo()
		for _, name := range slices.Sorted(maps.Keys(s.recent)) {
			s.correct(ctx, name, s.recent[name].IfShutdown)
		}
	case actor.Exited:
		s.writers--
	}
	if s.flusher != nil && s.writers == 0 {
		ctx.Send(s.flusher, FlushStops{})
		s.flusher = nil
	}
}

func (s *stops) correct(ctx actor.Context, name string, u notestore.Update) {
	delete(s.recent, name)
	if u.Edit != nil {
		s.writers++
		note := notestore.NoteConfig{Env: s.Env, Name: name, ReplyTo: ctx.Self(), OnlyIfFree: true}
		ctx.Spawn("amend "+name, notestore.NewAmendWith(note, u))
	}
}
