package operator

import (
	"maps"
	"slices"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/job"
)

// subscribers are the gates that listen to controls.
//
// Invariant: a control is stale from the moment at which a gate may lack its current text, until a
// read of it begins. Only controls with a subscription are stale.
type subscribers struct {
	byControl map[string][]*subscription
	stale     map[string]bool
}

// subscription is the interest of one gate in one control, during one term.
type subscription struct {
	listen
	served bool
	note   backend.Note // the last one that was sent
}

// serve sends the note of the control to the gate, unless the gate has it.
func (s *subscription) serve(ctx actor.Context, note backend.Note) {
	if !s.served || s.note != note {
		s.served, s.note = true, note
		ctx.Send(s.gate, controlRead{s.control, s.term, note.Text})
	}
}

// mayBeWaiting reports whether the gate's task may be held back until the next read.
func (s *subscription) mayBeWaiting() bool {
	return !s.served || job.ParseControl(s.note.Text).Pause.ID != 0
}

func newSubscribers() subscribers {
	return subscribers{byControl: make(map[string][]*subscription), stale: make(map[string]bool)}
}

func (s *subscribers) add(m listen) {
	s.byControl[m.control] = append(s.byControl[m.control], &subscription{listen: m})
	s.stale[m.control] = true
}

func (s *subscribers) remove(m listen) {
	rest := slices.DeleteFunc(s.byControl[m.control], func(s *subscription) bool { return s.listen == m })
	if len(rest) > 0 {
		s.byControl[m.control] = rest
		return
	}
	delete(s.byControl, m.control)
	delete(s.stale, m.control)
}

func (s *subscribers) isEmpty() bool { return len(s.byControl) == 0 }

func (s *subscribers) hasStale() bool { return len(s.stale) > 0 }

// markStale asks for a read of a control, if a gate listens to it.
func (s *subscribers) markStale(control string) {
	if s.byControl[control] != nil {
		s.stale[control] = true
	}
}

// serveAgain asks for a read of a control, which its gates get even if they have that note.
func (s *subscribers) serveAgain(control string) {
	for _, subscription := range s.byControl[control] {
		subscription.served = false
	}
	s.markStale(control)
}

func (s *subscribers) markAllStale() { s.markStaleIf(func(string) bool { return true }) }

// markStaleIf marks the controls for which changed is true. That function must have no effects.
func (s *subscribers) markStaleIf(changed func(control string) bool) {
	for control := range s.byControl { //deterministic:ignore the order does not change the set
		if changed(control) {
			s.stale[control] = true
		}
	}
}

// takeStale returns up to limit controls for a read that begins now, and the subscriptions of each.
// A later subscription needs a later read.
func (s *subscribers) takeStale(limit int) (controls []string, asked [][]*subscription) {
	controls = slices.Sorted(maps.Keys(s.stale))
	controls = controls[:min(len(controls), limit)]
	for _, control := range controls {
		delete(s.stale, control)
		asked = append(asked, slices.Clone(s.byControl[control]))
	}
	return controls, asked
}
