package permit

import (
	"slices"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/lock"
	"github.com/simba-go/simba/session"
)

// leaveQueue releases a [reportingLock], which ends when the store has confirmed that the session
// neither holds the name nor waits for it.
type leaveQueue struct{}

// useReservation lets a [reportingLock] that has only joined contend.
type useReservation struct{}

// lastCandidacy is the number of the attempt for [leaveQueue]. The inner lock uses only the number 1.
const lastCandidacy = 2

// reportingLock is a lock that also reports its failed attempts and its end.
type reportingLock struct {
	inner         actor.Behavior
	name          string
	session, news actor.Ref
	reportsJoin   bool // it also reports that it owns the name at the session
	reserved      bool // it then waits for [useReservation]
	contends      bool // the inner lock owns the name at the session, and has not won
	leaving       bool
}

// Receive handles one message.
func (r *reportingLock) Receive(ctx actor.Context, msg actor.Message) {
	switch msg.(type) {
	case session.Done:
		if r.reportsJoin {
			ctx.Send(r.news, msg)
		}
		if r.reserved {
			return
		}
	case useReservation:
		msg = session.Done{}
	}
	_, leave := msg.(leaveQueue)
	if leave && r.contends {
		// Any exit from a queue is such an attempt, but the session reports only those of a candidacy.
		r.leaving = true
		ctx.Send(r.session, session.Contend{Name: r.name, Candidacy: lastCandidacy, Once: true, Report: true})
		return
	}
	if !leave {
		r.inner.Receive(ctx, msg)
	}
	switch m := msg.(type) {
	case session.Done:
		r.contends = true
	case session.Won:
		r.contends, leave = false, r.leaving
	case session.NotWon:
		ctx.Send(r.news, m)
		_, withheld := m.Err.(*backend.WithheldError)
		leave = m.Candidacy == lastCandidacy && (withheld || slices.ContainsFunc(m.Holders, isHeld))
	case actor.Stopping:
		ctx.Send(r.news, m)
	}
	if leave {
		r.inner.Receive(ctx, actor.NewRequest(lock.Release{}, r.news))
	}
}
