package lifecycle

import (
	"maps"
	"slices"
)

// Service is a resource that works under a name until it is stopped: an election or a group.
type Service interface {
	Resource
	// ServiceName returns its name. That is zero for the election of Lead, whose calls are meant to
	// take turns.
	ServiceName() ServiceName
	// HasStopped reports whether it has stopped. That is so a moment before it is removed.
	HasStopped() bool
}

// ServiceName names an election or a group.
type ServiceName struct {
	Name  string // as the program has passed it
	Group bool   // a group and an election may have the same name
}

// Services finds the names that a client uses twice. The zero value is ready for use, and all methods
// need the mutex.
type Services struct {
	all    map[Service]struct{}
	names  map[ServiceName]nameUse
	groups int // the number of groups among all
}

// nameUse describes the services that have one name.
type nameUse struct {
	count  int
	latest Service // nil if it was removed
}

// Add adds a service, and reports whether a different one has its name.
func (s *Services) Add(service Service) (again bool) {
	if s.all == nil {
		s.all = make(map[Service]struct{})
		s.names = make(map[ServiceName]nameUse)
	}
	s.all[service] = struct{}{}
	name := service.ServiceName()
	if name.Group {
		s.groups++
	}
	again = name.Name != "" && s.InUse(name)
	s.names[name] = nameUse{count: s.names[name].count + 1, latest: service}
	return again
}

// Remove removes a service that Add has added, and reports whether it was the last one of its name.
func (s *Services) Remove(service Service) (last bool) {
	delete(s.all, service)
	name := service.ServiceName()
	if name.Group {
		s.groups--
	}
	use := s.names[name]
	if use.latest == service {
		use.latest = nil
	}
	if use.count--; use.count > 0 {
		s.names[name] = use
		return false
	}
	delete(s.names, name)
	return name.Name != ""
}

// InUse reports whether a service of this name has not stopped.
func (s *Services) InUse(name ServiceName) bool {
	use := s.names[name]
	if use.latest != nil && use.latest.HasStopped() {
		use.count--
	}
	return use.count > 0
}

// HasGroups reports whether a service is a group.
func (s *Services) HasGroups() bool { return s.groups > 0 }

// Names returns the number of different names.
func (s *Services) Names() int { return len(s.names) }

// All returns the services, in no order.
func (s *Services) All() []Service { return slices.Collect(maps.Keys(s.all)) }
