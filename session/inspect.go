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
	sentAt  actor.Instant
	timeout actor.Timer
	polls   []poll // in place of replyTo
}

// maxInspections is the number of pending calls from which further requests share calls, like polls.
const maxInspections = 64

type inspectTimeout struct{ id uint64 }

func (s *session) inspect(ctx actor.Context, m Inspect, replyTo actor.Ref) {
	if s.machine.State() == Closed {
		ctx.Send(replyTo, &ClosedError{})
		return
	}
	if len(s.inspections) >= maxInspections && len(m.Names) > 0 {
		s.shareCall(ctx, m.Names, replyTo)
		return
	}
	s.sendInspection(ctx, m.Names, inspection{replyTo: replyTo})
}

func (s *session) sendInspection(ctx actor.Context, names []string, i inspection) {
	c := s.newCall(ctx, s.interval)
	i.sentAt, i.timeout = ctx.Now(), ctx.After(c.Timeout, inspectTimeout{c.ID})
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

// answer passes an answer on. Each poll receives only the holders of its names.
func (i inspection) answer(ctx actor.Context, answer actor.Message) {
	if i.replyTo != nil {
		ctx.Send(i.replyTo, answer)
	}
	for _, p := range i.polls {
		own := answer
		if a, ok := answer.(*backend.InspectAnswer); ok && len(a.Holders) > slices.Max(p.indexes) {
			holders := make([]backend.Holder, len(p.indexes))
			for k, index := range p.indexes {
				holders[k] = a.Holders[index]
			}
			own = &backend.InspectAnswer{ID: a.ID, Err: a.Err, Holders: holders}
		}
		ctx.Send(p.replyTo, own)
	}
}

// In each pollWindow, the first promptPolls are sent immediately, and the rest together a window later.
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
	names   []string
	replyTo actor.Ref
	indexes []int // of the names in the call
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
	s.shareCall(ctx, []string{m.Name}, replyTo)
}

func (s *session) shareCall(ctx actor.Context, names []string, replyTo actor.Ref) {
	if len(s.polls.waiting) == 0 {
		ctx.After(pollWindow, pollsDue{})
	}
	s.polls.waiting = append(s.polls.waiting, poll{names: names, replyTo: replyTo})
}

// sendPolls asks for the names of all waiting polls, with no name twice in a call.
func (s *session) sendPolls(ctx actor.Context) {
	for rest := s.polls.waiting; len(rest) > 0; {
		var batch []poll
		var names []string
		indexes := make(map[string]int)
		for ; len(rest) > 0 && (batch == nil || len(names)+len(rest[0].names) <= backend.MaxBatch); rest = rest[1:] {
			p := rest[0]
			for _, name := range p.names {
				if _, ok := indexes[name]; !ok {
					indexes[name] = len(names)
					names = append(names, name)
				}
				p.indexes = append(p.indexes, indexes[name])
			}
			batch = append(batch, p)
		}
		s.sendInspection(ctx, names, inspection{polls: batch})
	}
	s.polls.waiting = nil
}
