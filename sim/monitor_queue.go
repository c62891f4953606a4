package sim

import (
	"slices"

	"github.com/simba-go/simba/backend"
)

// onHandovers checks the leases that waiting sessions have got from queues in this step: each goes to the first
// session in the queue that is alive, with a greater token than all before.
func (m *Monitor) onHandovers() {
	now := m.cluster.Store.Now()
	for _, h := range m.cluster.StoreData().Handovers() {
		m.Occurred[LeaseFromQueue]++
		queue, last := m.store.queues[h.Name], m.store.leases[h.Name]
		first := slices.IndexFunc(queue, func(id string) bool { return m.store.isAlive(now, id) })
		switch {
		case !m.store.isAlive(now, h.Session):
			m.violate(expiredIsFinal, "the store gives %q from the queue to session %s after its end", h.Name, short(h.Session))
		case first < 0 || queue[first] != h.Session:
			m.violate(ServedInOrder, "the store gives %q to session %s, but the sessions in the queue are %v", h.Name, short(h.Session), shortAll(queue))
		case h.Token <= last.token:
			m.violate(TokensIncrease, "the store gives %q from the queue with token %d after token %d, want a larger one", h.Name, h.Token, last.token)
		default:
			m.store.queues[h.Name] = slices.Delete(queue, 0, first+1)
		}
		m.store.leases[h.Name] = storeLease{h.Session, h.Token}
	}
}

// onQueued records in which queues a session waits after an attempt.
func (m *Monitor) onQueued(id string, outcomes []backend.Outcome) {
	for _, o := range outcomes {
		queue := m.store.queues[o.Name]
		i := slices.Index(queue, id)
		switch {
		case o.Queued && i < 0:
			m.store.queues[o.Name] = append(queue, id)
		case !o.Queued && i >= 0:
			m.store.queues[o.Name] = slices.Delete(queue, i, i+1)
		}
	}
}

func shortAll(ids []string) []string {
	all := make([]string, len(ids))
	for i, id := range ids {
		all[i] = short(id)
	}
	return all
}
