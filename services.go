package simba

import (
	"maps"
	"slices"

	"github.com/simba-go/simba/internal/eventlog"
)

// services are the elections and groups of a client. The client's mutex guards them.
type services struct {
	all    map[resource]serviceName
	uses   map[serviceName]int
	latest map[serviceName]resource
}

// serviceName is zero for the election of Lead, whose calls are meant to take turns.
type serviceName = eventlog.Service

// add adds r if it is an election or a group, and reports whether another one has its name.
func (s *services) add(r resource) (name serviceName, again bool) {
	switch r := r.(type) {
	case *Election:
		if !r.oneRun {
			name.Name = r.name
		}
	case *Group:
		name = serviceName{Name: r.name, Group: true}
	default:
		return name, false
	}
	if s.all == nil {
		s.latest = make(map[serviceName]resource)
		s.all, s.uses = make(map[resource]serviceName), make(map[serviceName]int)
	}
	s.all[r] = name
	others := s.uses[name]
	if last := s.latest[name]; hasStopped(last) {
		others-- // Stop and Leave return a moment before remove is called
	}
	s.uses[name]++
	s.latest[name] = r
	return name, name.Name != "" && others > 0
}

func hasStopped(r resource) bool {
	switch r := r.(type) {
	case *Election:
		return Status(r.view.Load().Status) == StatusStopped
	case *Group:
		return GroupState(r.view.Load().State) == GroupLeft
	}
	return false
}

// remove removes r, and reports whether it was the last one of its name.
func (s *services) remove(r resource) (name serviceName, last bool) {
	name, ok := s.all[r]
	if !ok {
		return name, false
	}
	delete(s.all, r)
	if s.latest[name] == r {
		delete(s.latest, name)
	}
	if s.uses[name]--; s.uses[name] > 0 {
		return name, false
	}
	delete(s.uses, name)
	return name, name.Name != ""
}

// currentServices returns the elections and groups.
func (c *Client) currentServices() []resource {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Collect(maps.Keys(c.services.all))
}
