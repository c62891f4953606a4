package job

import (
	"maps"
	"slices"
	"time"

	"github.com/simba-go/simba/actor"
)

// Flush, sent as an [actor.Request], makes a summarizer write what it has. The answer comes when
// each write has succeeded or failed.
type Flush struct{}

type writeSummaries struct{}

// maxSummaryWrites is the number of summaries that a client writes at the same time.
const maxSummaryWrites = 32

// NewSummarizer returns the actor that writes the summaries of a client. No caller of Once waits for
// it, and it writes each name at most once per Timeout.
func NewSummarizer(env Env) actor.Behavior {
	return &summarizer{Env: env, pending: make(map[string]Summary), writing: make(map[actor.Ref]Summary)}
}

type summarizer struct {
	Env
	pending  map[string]Summary
	queue    []string // the names of the current round
	writing  map[actor.Ref]Summary
	timer    actor.Timer   // for the next round, or nil
	next     actor.Instant // the earliest time for that
	flushers []actor.Ref
}

// Receive handles one message.
func (s *summarizer) Receive(ctx actor.Context, msg actor.Message) {
	switch m := msg.(type) {
	case Summary:
		s.pending[m.Name] = s.pending[m.Name].with(m)
	case *actor.Request:
		s.flushers = append(s.flushers, m.ReplyTo())
		s.queue = slices.Sorted(maps.Keys(s.pending))
	case writeSummaries:
		s.timer, s.next, s.queue = nil, ctx.Now().Add(s.Timeout), slices.Sorted(maps.Keys(s.pending))
	case Amended:
		if failed := s.writing[m.From]; m.Err != nil && !isFinal(m.Err) {
			s.pending[failed.Name] = s.pending[failed.Name].with(failed)
		}
	case actor.Exited:
		delete(s.writing, m.Ref)
	}
	for ; len(s.queue) > 0 && len(s.writing) < maxSummaryWrites; s.queue = s.queue[1:] {
		summary, name := s.pending[s.queue[0]], SummaryName(s.queue[0])
		delete(s.pending, summary.Name)
		s.writing[ctx.Spawn("amend "+name, NewAmend(NoteConfig{Env: s.Env, Name: name, ReplyTo: ctx.Self()}, summary))] = summary
	}
	if len(s.writing) > 0 {
		return
	}
	for _, ref := range s.flushers {
		ctx.Send(ref, Flush{})
	}
	if s.flushers = nil; len(s.pending) > 0 && s.timer == nil {
		s.timer = ctx.After(max(min(time.Second, s.Timeout), s.next.Sub(ctx.Now())), writeSummaries{})
	}
}
