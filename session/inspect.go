package session

import (
	"slices"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
)

// inspection is a pending [Inspect] request.
type inspection struct {
	replyTo actor.Ref
	timeout actor.Timer
	polls   []poll // in place of replyTo
}

type inspectTimeout struct{ id uint64 }

func (s *session) inspect(ctx actor.Context, m Inspect, replyTo actor.Ref) {
	if s.machine.State() == Closed {
		ctx.Send(replyTo, &ClosedError{})
		return
	}
	s.sendInspection(ctx, m.Names, inspection{replyTo: replyTo})
}

func (s *session) sendInspection(ctx actor.Context, names []string, i inspection) {
	c := s.newCall(ctx, s.interval)
	i.timeout = ctx.After(c.Timeout, inspectTimeout{c.ID})
	s.inspections[c.ID] = i
	ctx.Send(s.Store, &backend.InspectRequest{Call: c, Names: names})
}

func (s *session) inspectAnswered(ctx actor.Context, m *backend.InspectAnswer) {
	if i, ok := s.inspections[m.ID]; ok {
		delete(s.inspections, m.ID)
		i.timeout.Stop()
		i.answer(ctx, m)
	}
}

// refuseInspections answers all pending [Inspect] requests with a ClosedError.
func (s *session) refuseInspections(ctx actor.Context) {
	for _, id := range sortedKeys(s.inspections) {
		i := s.inspections[id]
		i.timeout.Stop()
		i.answer(ctx, &ClosedError{})
	}
	clear(s.inspections)
	inspection{polls: s.polls.waiting}.answer(ctx, &ClosedError{})
	s.polls.waiting = nil
}

// answer passes an answer on. Each poll receives only the holder of its name.
func (i inspection) answer(ctx actor.Context, answer actor.Message) {
	if i.replyTo != nil {
		ctx.Send(i.replyTo, answer)
	}
	for _, p := range i.polls {
		own := answer
		if a, ok := answer.(*backend.InspectAnswer); ok && p.index < len(a.Holders) {
			own = &backend.InspectAnswer{ID: a.ID, Err: a.Err, Holders: a.Holders[p.index : p.index+1]}
		}
		ctx.Send(p.replyTo, own)
	}
}

// In each pollWindow, the first promptPolls are sent immediately, and the rest together at its end.
const (
	pollWindow  = 20 * time.Millisecond
	promptPolls = 4
)

// polls collects [Poll] requests.
type polls struct {
	windowEnd actor.Instant
	count     uint64 // in this window
	waiting   []poll
}

type poll struct {
	name    string
	replyTo actor.Ref
	index   int // of name in the call
}

type pollsDue struct{}

func (s *session) poll(ctx actor.Context, m Poll, replyTo actor.Ref) {
	p, now := &s.polls, ctx.Now()
	if now >= p.windowEnd {
		p.windowEnd, p.count = now.Add(pollWindow), 0
	}
	if p.count++; p.count <= promptPolls || s.machine.State() == Closed {
		s.inspect(ctx, Inspect{Names: []string{m.Name}}, replyTo)
		return
	}
	if len(p.waiting) == 0 {
		ctx.After(p.windowEnd.Sub(now), pollsDue{})
	}
	p.waiting = append(p.waiting, poll{name: m.Name, replyTo: replyTo})
}

// sendPolls asks for the names of all waiting polls, with no name twice in a call.
func (s *session) sendPolls(ctx actor.Context) {
	for batch := range slices.Chunk(s.polls.waiting, backend.MaxBatch) {
		var names []string
		indexes := make(map[string]int)
		for i, p := range batch {
			if _, ok := indexes[p.name]; !ok {
				indexes[p.name] = len(names)
				names = append(names, p.name)
			}
			batch[i].index = indexes[p.name]
		}
		s.sendInspection(ctx, names, inspection{polls: batch})
	}
	s.polls.waiting = nil
}
