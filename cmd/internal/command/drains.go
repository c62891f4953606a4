package command

import (
	"context"
	"sync"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/observe"
)

// drains knows the terms of schedules in which a drain has begun. The zero value is ready for
// concurrent use.
type drains struct {
	mu      sync.Mutex
	tokens  map[string]uint64 // by name, of the last such term
	changed chan struct{}     // closed at the next change; may be nil
}

// note receives the events of the client.
func (d *drains) note(record observe.Record) {
	e, ok := record.Event.(observe.RunDraining)
	if !ok {
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.tokens == nil {
		d.tokens = make(map[string]uint64)
	}
	d.tokens[e.Name] = e.Token
	if d.changed != nil {
		close(d.changed)
		d.changed = nil
	}
}

// awaitHandover waits until the schedule knows of the handover. A signal to all processes can end CMD
// before that, and the run would count as a failure and use up an attempt.
func (d *drains) awaitHandover(ctx context.Context, t *simba.Term) {
	for {
		begun, changed := d.hasBegun(t)
		if begun {
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-changed:
		}
	}
}

func (d *drains) hasBegun(t *simba.Term) (begun bool, changed <-chan struct{}) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.changed == nil {
		d.changed = make(chan struct{})
	}
	return d.tokens[t.Name()] == t.Token(), d.changed
}
