package job

import (
	"maps"
	"slices"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/observe"
)

// SummarizerConfig configures the summarizer of a client. All fields are required.
type SummarizerConfig struct {
	Env
	Wall   func() int64 // reads the wall clock, in nanoseconds since 1970
	Events observe.Sink // receives the failures to remove obsolete summaries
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
		Env:     c.Env,
		pending: make(map[string]Summary),
		writing: make(map[actor.Ref]Summary),
		cleaner: cleaner{SummarizerConfig: c},
	}
}

// summarizer is the actor from [NewSummarizer].
//
// Invariant: each result is in pending or in writing until the store has confirmed it, or has said
// that it keeps no notes.
type summarizer struct {
	Env
	pending  map[string]Summary
	queue    []string // the names of the current round
	writing  map[actor.Ref]Summary
	timer    actor.Timer   // for the next round, or nil
	next     actor.Instant // the earliest time for that
	flushers []actor.Ref
	cleaner  cleaner
}

// Receive handles one message.
func (s *summarizer) Receive(ctx actor.Context, msg actor.Message) {
	switch m := msg.(type) {
	case Summary:
		s.add(m)
	case *actor.Request:
		s.flushers = append(s.flushers, m.ReplyTo())
		s.queue = slices.Sorted(maps.Keys(s.pending))
	case writeSummaries:
		s.timer, s.next, s.queue = nil, ctx.Now().Add(s.Timeout), slices.Sorted(maps.Keys(s.pending))
	case Amended:
		s.amended(ctx, m)
	case actor.Exited:
		delete(s.writing, m.Ref)
		s.cleaner.exited(m.Ref)
	case actor.Started:
		s.cleaner.plan(ctx)
	case cleanupDue:
		s.cleaner.begin(ctx)
	}
	s.writeQueue(ctx)
	if len(s.writing) == 0 {
		s.endRound(ctx)
	}
}

func (s *summarizer) add(result Summary) {
	s.pending[result.Name] = s.pending[result.Name].with(result)
}

func (s *summarizer) amended(ctx actor.Context, m Amended) {
	switch summary := s.writing[m.From]; {
	case m.Err == nil && summary.Expires != 0:
		s.cleaner.summaryWritten(ctx, summary.Name, m.Replaced == "")
	case m.Err != nil && !isFinal(m.Err):
		s.add(summary)
	}
}

// writeQueue begins the next writes of the round.
func (s *summarizer) writeQueue(ctx actor.Context) {
	for len(s.queue) > 0 && len(s.writing) < maxSummaryWrites {
		summary, name := s.pending[s.queue[0]], SummaryName(s.queue[0])
		s.queue = s.queue[1:]
		delete(s.pending, summary.Name)
		amend := NewAmend(NoteConfig{Env: s.Env, Name: name, ReplyTo: ctx.Self()}, summary)
		s.writing[ctx.Spawn("amend "+name, amend)] = summary
	}
}

// endRound answers the callers of Flush, and plans the next round if it has something to write.
func (s *summarizer) endRound(ctx actor.Context) {
	if !s.cleaner.delaysFlush {
		for _, ref := range s.flushers {
			ctx.Send(ref, Flush{})
		}
		s.flushers = nil
	}
	if len(s.pending) > 0 && s.timer == nil {
		s.timer = ctx.After(max(min(time.Second, s.Timeout), s.next.Sub(ctx.Now())), writeSummaries{})
	}
}
