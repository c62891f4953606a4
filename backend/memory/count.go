package memory

import (
	"container/heap"
	"maps"
	"slices"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
)

// tallyTable has the keys of rate limits of a [Model].
type tallyTable struct {
	byKey    map[string]storedTally
	expiries expiryHeap // has one element for each key, which may be too early
}

type storedTally struct {
	backend.Tally
	at actor.Instant
}

func (t tallyTable) clone() tallyTable {
	return tallyTable{maps.Clone(t.byKey), slices.Clone(t.expiries)}
}

// Count returns a result for each count; see [backend.CountRequest].
func (m *Model) Count(now actor.Instant, counts []backend.Count) []backend.CountResult {
	t := &m.tallies
	results := make([]backend.CountResult, len(counts))
	for i, c := range counts {
		old, exists := t.byKey[c.Key]
		results[i] = c.Apply(old.After(max(0, now.Sub(old.at)), c.Step))
		isSetBack := exists && now < old.at
		if results[i].Counted == 0 && !isSetBack {
			continue
		}
		t.byKey[c.Key] = storedTally{results[i].Tally, now}
		if !exists {
			heap.Push(&t.expiries, expiry{now.Add(results[i].Left), c.Key})
		}
	}
	return results
}

// ListTallies returns all keys on one page.
func (m *Model) ListTallies(now actor.Instant) backend.TallyPage {
	page := backend.TallyPage{Tallies: make(map[string]backend.Tally)}
	for key, t := range m.tallies.byKey { //deterministic:ignore the result is a map
		if age := max(0, now.Sub(t.at)); age < t.Left {
			page.Tallies[key] = backend.Tally{Used: t.Used, Elapsed: t.Elapsed + age, Left: t.Left - age}
		}
	}
	return page
}

// sweep removes the keys that have been forgotten.
func (t *tallyTable) sweep(now actor.Instant) {
	for len(t.expiries) > 0 && t.expiries[0].at <= now {
		key := heap.Pop(&t.expiries).(expiry).name
		if until := t.byKey[key].at.Add(t.byKey[key].Left); until > now {
			heap.Push(&t.expiries, expiry{until, key})
		} else {
			delete(t.byKey, key)
		}
	}
}

// StoredTallies returns the number of keys of rate limits, including those that no sweep has removed yet.
func (m *Model) StoredTallies() int { return len(m.tallies.byKey) }

func (a *storeActor) count(ctx actor.Context, m *backend.CountRequest) {
	answer := &backend.CountAnswer{ID: m.ID, Err: m.Check("count")}
	if answer.Err == nil {
		answer.Results = a.model.Count(ctx.Now(), m.Counts)
	}
	ctx.Send(m.ReplyTo, answer)
}
