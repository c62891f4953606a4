package sim

import (
	"slices"

	"github.com/simba-go/simba/backend"
)

// checkOutcomes checks that the outcomes of an attempt fit its mode and the data of the store.
func (m *Monitor) checkOutcomes(r *backend.AcquireRequest, outcomes []backend.Outcome) {
	if !m.store.isAlive(m.cluster.Store.Now(), r.Session) {
		return // onAcquire reports it
	}
	refused := r.Mode == backend.AllOrNone && slices.ContainsFunc(outcomes, func(o backend.Outcome) bool { return o.Holder.Held })
	for _, o := range outcomes {
		last, known := m.store.leases[o.Name]
		wrong := func(what string) {
			m.violate(trueAnswers, "the store %s: %+v for session %s in mode %v", what, o, short(r.Session), r.Mode)
		}
		switch {
		case o.Queued != (o.Holder.Held && r.Mode == backend.EachOrQueue && m.cluster.storeHasQueues()):
			wrong("does not queue as the mode says")
		case o.Holder.Session == r.Session:
			wrong("refuses a name that the session holds")
		case !o.Won && !o.Holder.Held && !refused:
			wrong("refuses a free name")
		case o.Won && refused && known && last.session != r.Session:
			wrong("grants only some names, in place of all or none")
		case !o.Won:
			m.checkHolder(o.Holder)
		}
	}
}

// checkHolder checks what the store says about the holder of a name.
func (m *Monitor) checkHolder(h backend.Holder) {
	s, last, now := m.store.sessions[h.Session], m.store.leases[h.Name], m.cluster.Store.Now()
	if id, _ := m.cluster.StoreData().Recorded(h.Name); s == nil && id != "" && id == h.Session {
		return // a session that no simulated client has opened
	}
	if h.Held != m.store.isAlive(now, last.session) || h.Held && (last != storeLease{h.Session, h.Token} || h.Remaining != s.expires.Sub(now)) {
		m.violate(trueAnswers, "the store reports the holder %+v, which does not fit its last grant, %+v, and the renewals since", h, last)
	}
}

// checkList checks that a renewal lists no other leases than those of its session.
func (m *Monitor) checkList(r *backend.RenewRequest, a backend.Renewal) {
	if !a.Complete && (r.Full || r.Known != a.Revision) {
		m.violate(trueAnswers, "the store does not list the leases of session %s", short(r.Session))
	}
	for _, l := range a.Leases {
		if id, token := m.cluster.StoreData().Recorded(l.Name); id != r.Session || token != l.Token {
			m.violate(trueAnswers, "the store lists %v for session %s, which does not hold it", l, short(r.Session))
		}
	}
}

// checkPassedOn checks that no session still waits for a name whose owner has just given it up.
func (m *Monitor) checkPassedOn(name string) {
	alive := func(id string) bool { return m.store.isAlive(m.cluster.Store.Now(), id) }
	if queue := m.store.queues[name]; !alive(m.store.leases[name].session) && slices.ContainsFunc(queue, alive) {
		m.violate(ServedInOrder, "the store leaves %q free, although the sessions %v wait for it", name, shortAll(queue))
	}
}
