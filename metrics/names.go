package metrics

import (
	"sync"

	"github.com/simba-go/simba"
)

// maxNames is how many names of elections, schedules and groups get their own series in any case.
const maxNames = 1000

// nameBudget bounds the series of counters and histograms, which a provider never forgets. Beyond
// maxNames, only names that were running at the last collection get their own series, so a stream of
// short jobs does not displace the program's lasting elections.
type nameBudget struct {
	mu       sync.Mutex
	admitted map[string]bool
	running  map[string]bool
}

// label returns name, or "other" if the budget is used up.
func (b *nameBudget) label(name string) string {
	b.mu.Lock()
	defer b.mu.Unlock()
	limit := maxNames
	if b.running[name] {
		limit += maxNames + len(b.running)
	}
	if !b.admitted[name] && len(b.admitted) >= limit {
		return "other"
	}
	if b.admitted == nil {
		b.admitted = make(map[string]bool)
	}
	b.admitted[name] = true
	return name
}

func (b *nameBudget) setRunning(s simba.Snapshot) {
	running := make(map[string]bool)
	for _, e := range s.Elections {
		running[e.Name] = true
	}
	for _, g := range s.Groups {
		running[g.Name] = true
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.running = running
}
