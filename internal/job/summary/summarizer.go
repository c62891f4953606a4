package summary

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/job/notestore"
	"github.com/simba-go/simba/observe"
)

// SummarizerConfig configures the summarizer of a client. All fields are required.
type SummarizerConfig struct {
	notestore.Env
	Wall   func() int64 // reads the wall clock, in nanoseconds since 1970
	Events observe.Sink // receives the recoveries of tasks, and the failures to remove obsolete summaries
}

// Flush, sent as an [actor.Request], makes a summarizer write what it has. The answer comes when
// each write has succeeded or failed, and a cleanup that those writes have started is over.
type Flush struct{}

type writeSummaries struct{}

// maxSummaryWrites is the number of summaries that a client writes at the same time.
const maxSummaryWrites = 32

// NewSummarizer returns the actor that writes the summaries of a client, and removes obsolete ones.
// No caller of Once waits for it, and it writes each name at most once per Timeout.
func NewSummarizer(c SummarizerConfig) actor.Behavior {
	return &summarizer{
		Env:        c.Env,
		events:     c.Events,
		pending:    make(map[string]job.Summary),
		writing:    make(map[string]job.Summary),
		writers:    make(map[actor.Ref]string),
		recoveries: recoveries{Env: c.Env, reading: make(map[uint64][]Recovery)},
		cleaner:    cleaner{SummarizerConfig: c},
	}
}

// summarizer is the actor from [NewSummarizer].
//
// Invariant: each result is in pending or in writing until the store has confirmed it, or has said
// that it keeps no notes. Each name has one write at a time, so its results arrive in order.
type summarizer struct {
	notestore.Env
	events     observe.Sink
	pending    map[string]job.Summary
	queue      []string // the names of the current round
	writing    map[string]job.Summary
	writers    map[actor.Ref]string // the names in writing, by their actors
	timer      actor.Timer          // for the next round, or nil
	next       actor.Instant        // the earliest time for that
	flushers   []actor.Ref
	cleaner    cleaner
	recoveries recoveries
}

// Receive handles one message.
func (s *summarizer) Receive(ctx actor.Context, msg actor.Message) {
	switch m := msg.(type) {
	case job.Summary:
		s.add(m)
		if m.Members == job.MembersLeft { // the next owner must write MembersWork after this
			s.queue = slices.Insert(s.queue, 0, m.Name)
		}
	case Recovery:
		s.recoveries.add(ctx, m)
	case checkRecoveries:
		s.recoveries.endPeriod(ctx)
	case *backend.ReadNotesAnswer:
		for _, success := range s.recoveries.answered(ctx, m) {
			s.add(success)
			s.queue = append(s.queue, success.Name)
		}
	case *actor.Request:
		s.recoveries.flush(ctx)
		s.flushers = append(s.flushers, m.ReplyTo())
		s.queue = slices.Sorted(maps.Keys(s.pending))
	case writeSummaries:
		s.timer, s.next, s.queue = nil, ctx.Now().Add(s.Timeout), slices.Sorted(maps.Keys(s.pending))
	case notestore.Amended:
		s.amended(ctx, m)
	case actor.Exited:
		delete(s.writing, s.writers[m.Ref])
		delete(s.writers, m.Ref)
		s.cleaner.exited(m.Ref)
	case actor.Started:
		s.cleaner.plan(ctx)
	case CleanupDue:
		s.cleaner.begin(ctx)
	}
	s.writeQueue(ctx)
	if len(s.writing) == 0 {
		s.endRound(ctx)
	}
}

func (s *summarizer) add(result job.Summary) {
	s.pending[result.Name] = s.pending[result.Name].With(result)
}

func (s *summarizer) amended(ctx actor.Context, m notestore.Amended) {
	summary := s.writing[s.writers[m.From]]
	if m.Err == nil && summary.ShowsRecovery(m.Replaced) {
		s.events(observe.TaskResumed{Name: summary.Name, Token: summary.Token})
	}
	switch {
	case m.Err == nil && summary.Expires != 0:
		s.cleaner.summaryWritten(ctx, summary.Name, m.Replaced == "")
	case m.Err != nil && !notestore.IsFinal(m.Err):
		summary.Members = cmp.Or(s.pending[summary.Name].Members, summary.Members)
		s.add(summary)
	}
}

// writeQueue begins the next writes of the round.
func (s *summarizer) writeQueue(ctx actor.Context) {
	for len(s.queue) > 0 && len(s.writing) < maxSummaryWrites {
		if _, busy := s.writing[s.queue[0]]; busy {
			return
		}
		summary, ok := s.pending[s.queue[0]]
		s.queue = s.queue[1:]
		if !ok {
			continue
		}
		name := job.SummaryName(summary.Name)
		delete(s.pending, summary.Name)
		amend := notestore.NewAmend(notestore.NoteConfig{Env: s.Env, Name: name, ReplyTo: ctx.Self()}, summary)
		s.writers[ctx.Spawn("amend "+name, amend)] = summary.Name
		s.writing[summary.Name] = summary
	}
}

// endRound answers the callers of Flush, and plans the next round if it has something to write.
func (s *summarizer) endRound(ctx actor.Context) {
	if !s.cleaner.delaysFlush && len(s.recoveries.reading) == 0 {
		for _, ref := range s.flushers {
			ctx.Send(ref, Flush{})
		}
		s.flushers = nil
	}
	if len(s.pending) > 0 && s.timer == nil {
		s.timer = ctx.After(max(min(time.Second, s.Timeout), s.next.Sub(ctx.Now())), writeSummaries{})
	}
}
