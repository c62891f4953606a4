package week_test

import (
	"cmp"
	"context"
	"testing"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/memory"
)

// TestScoresRise gives each score a fault that it must notice. Without the fault, it must be small.
func TestScoresRise(t *testing.T) {
	const minute = time.Minute
	job := periodicJob{Name: "job", Kind: "plain", Every: 5, Takes: time.Second}
	slow := periodicJob{Name: "slow", Kind: "plain", From: 4, Every: 10, Takes: 3 * minute, Option: "Drain"}
	late := periodicJob{Name: "late", Kind: "plain", From: 4, Every: 10, Takes: time.Second, Option: "LimitRuns"}
	blocker := periodicJob{Name: "blocker", Kind: "plain", From: 3, Every: 10, Takes: 3 * minute, Option: "LimitRuns"}
	down := downtime{At: 4*minute + time.Second, For: 7 * minute}
	outage := incident{outage{At: 5 * minute, For: 2 * minute, Machine: everyMachine, Fault: refuses}}
	for _, c := range []struct {
		score       string
		story       []part
		fault       part
		store       func(*leaseClock) store // the fault, if that is nil
		calm, least float64                 // the most without the fault, and the least with it
	}{
		{"ticks without a successful run", []part{job}, down, nil, 0, 1},
		{"ticks and keys with two runs", []part{job, replicaCount(2)}, nil, splitStore, 0, 7},
		{"ticks and keys with two runs", []part{requests{Call: callOnce, Callers: 2}, replicaCount(2)}, nil, splitStore, 0, 60},
		{"seconds from ticks to runs", []part{job}, down, nil, 1, 420},
		{"runs that overtake an older tick", []part{job, late}, blocker, nil, 0, 4},
		{"runs during a pause", []part{job, command{At: 6 * minute, Pauses: true, Name: "job"}},
			incident{failover{At: 21 * minute, Kind: emptyRestart, Restarts: true}}, nil, 0, 5},
		{"minutes of attention for a healthy job", []part{job}, nil,
			buggy(func(s *memory.Store) driver { return hidesResults{s, make(map[string]backend.Note)} }), 0, 25},
		{"minutes of silence about a stopped job", []part{job}, nil,
			buggy(func(s *memory.Store) driver { return withholds{s, "job"} }), 0, 35},
		{"seconds without a worker", []part{workers{}}, down, nil, 6, 420},
		{"requests that fail", []part{requests{Call: callLock, Callers: 1}}, outage, nil, 0, 4},
		{"seconds that requests wait", []part{requests{Call: callPermit, Callers: 1}}, outage, nil, 20, 120},
		{"seconds of Close", []part{slow}, down, nil, 0, 60},
		{"calls of the store", nil, replicaCount(3), nil, 700, 1500},
	} {
		calm := scoreOf(t, c.score, playInBubble(t, c.story, 1, newMemoryStore))
		if c.fault != nil {
			c.story, c.store = append(c.story, c.fault), newMemoryStore
		}
		if faulty := scoreOf(t, c.score, playInBubble(t, c.story, 1, c.store)); calm > c.calm || faulty < c.least {
			t.Errorf("%s: got %v, and %v with the fault; want at most %v and at least %v", c.score, calm, faulty, c.calm, c.least)
		}
	}
}

// hidesResults shows the first version of each note in all lists.
type hidesResults struct {
	*memory.Store
	first map[string]backend.Note
}

func (s hidesResults) ListNotes(ctx context.Context, query backend.NoteQuery) (backend.NotePage, error) {
	page, err := s.Store.ListNotes(ctx, query)
	for i, e := range page.Entries {
		s.first[e.Name] = cmp.Or(s.first[e.Name], e.Note)
		page.Entries[i].Note = s.first[e.Name]
	}
	return page, err
}

func scoreOf(t *testing.T, name string, p *play) float64 {
	for _, s := range p.scores() {
		if s.Name == name {
			return s.Value
		}
	}
	t.Fatalf("there is no score %q", name)
	return 0
}
