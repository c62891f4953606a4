package cas

import (
	"maps"

	"github.com/simba-go/simba/actor"
)

// SetClocks replaces the clocks of a new store.
func (s *Store) SetClocks(clock actor.Clock, wall func() uint64) { s.clock, s.wall = clock, wall }

// Clone returns a copy of the records.
func (m *Memory) Clone() *Memory {
	m.mu.Lock()
	defer m.mu.Unlock()
	c := NewMemory()
	c.records, c.writes = maps.Clone(m.records), m.writes
	return c
}

// Restore replaces the records by those of a copy.
func (m *Memory) Restore(backup *Memory) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.records = maps.Clone(backup.records)
}

// Len returns the number of records.
func (m *Memory) Len() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return len(m.records)
}

// Clear deletes all records.
func (m *Memory) Clear() {
	m.mu.Lock()
	defer m.mu.Unlock()
	clear(m.records)
}
