package backend

import (
	"context"

	"github.com/simba-go/simba/actor"
)

// Exchanger is a [Driver] that can release and acquire leases in one round trip. Pass it to
// [ServeExchanger].
type Exchanger interface {
	Driver
	// Exchange has the effect of Release followed by Acquire, and returns what Acquire returns. Each
	// list has 1 to [MaxBatch] elements. A name may be in both: the first waiting session then
	// receives the lease, or, if none waits, this session does, with a new token.
	//
	// An error applies to both parts. It is safe to send the call twice.
	Exchange(ctx context.Context, session string, release []Lease, names []string, mode Mode) ([]Outcome, error)
}

// ServeExchanger is like [Serve], but calls Exchange when releases and attempts are due together.
//
// Serve does not look for that method by itself: a type that embeds a store and overrides Acquire
// or Release would inherit an Exchange that bypasses them.
func ServeExchanger(driver Exchanger) actor.Behavior {
	s := newServer(driver)
	s.exchanger = driver
	return s
}

// pairing is a Paired release that waits for its [AcquireRequest].
type pairing struct {
	release *ReleaseRequest // nil if none waits
	timer   actor.Timer
}

// partnerMissing says that no AcquireRequest has followed a Paired release.
type partnerMissing struct{}

// pair reports whether it has handled msg as one half of an exchange.
func (s *server) pair(ctx actor.Context, msg actor.Message) bool {
	switch m := msg.(type) {
	case *ReleaseRequest:
		if m.Paired && m.Timeout > 0 && s.pairing.release == nil {
			s.pairing = pairing{m, ctx.After(0, partnerMissing{})}
			return true
		}
	case *AcquireRequest:
		if r := s.pairing.release; r != nil && r.Session == m.Session && m.Timeout > 0 {
			s.pairing.timer.Stop()
			s.pairing = pairing{}
			s.exchange(ctx, r, m)
			return true
		}
	case partnerMissing:
		s.release(ctx, s.pairing.release)
		s.pairing = pairing{}
		return true
	}
	return false
}

func (s *server) exchange(ctx actor.Context, r *ReleaseRequest, a *AcquireRequest) {
	if len(r.Notes) > 0 || len(a.Notes) > 0 {
		s.exchangeNotes(ctx, r, a)
		return
	}
	c := Call{ReplyTo: ctx.Self(), Timeout: min(r.Timeout, a.Timeout)}
	call(s, ctx, "release and acquire", c, func(ctx context.Context) ([]Outcome, error) {
		outcomes, err := s.exchanger.Exchange(withRelease(ctx, r), a.Session, r.Leases, a.Names, a.Mode)
		if err == nil {
			err = checkOutcomes(a.Names, outcomes)
		}
		return outcomes, err
	}, func(outcomes []Outcome, err error) actor.Message {
		return &exchanged{r, a, NoteExchangeResult{Outcomes: outcomes}, err}
	})
}

// exchanged is the result of an exchange. One of release and acquire may be nil.
type exchanged struct {
	release *ReleaseRequest
	acquire *AcquireRequest
	result  NoteExchangeResult
	err     error
}

func (e *exchanged) answer(ctx actor.Context) {
	if r := e.release; r != nil {
		answer := &ReleaseAnswer{ID: r.ID, Err: e.err}
		if len(e.result.Results) > 0 {
			answer.Notes = &e.result.Results
		}
		ctx.Send(r.ReplyTo, answer)
	}
	if a := e.acquire; a != nil {
		ctx.Send(a.ReplyTo, &AcquireAnswer{ID: a.ID, Err: e.err, Outcomes: e.result.Outcomes, Notes: e.result.Entries})
	}
}
