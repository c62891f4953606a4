package lifecycle_test

import (
	"testing"

	"github.com/simba-go/simba/internal/client/lifecycle"
)

type service struct {
	resource
	name    lifecycle.ServiceName
	stopped bool
}

func (v *service) ServiceName() lifecycle.ServiceName { return v.name }
func (v *service) HasStopped() bool                   { return v.stopped }

func TestClientHasGroupsUntilTheLastOneIsRemoved(t *testing.T) {
	var all lifecycle.Services
	want := func(when string, hasGroups bool) {
		t.Helper()
		if all.HasGroups() != hasGroups {
			t.Errorf("%s: has groups: %t", when, !hasGroups)
		}
	}
	election := &service{name: lifecycle.ServiceName{Name: "a"}}
	group := &service{name: lifecycle.ServiceName{Name: "a", Group: true}}
	all.Add(election)
	want("with an election", false)
	all.Add(group)
	want("with both", true)
	all.Remove(election)
	want("with the group", true)
	all.Remove(group)
	want("at the end", false)
}

func TestCallsOfLeadDoNotUseANameTwice(t *testing.T) {
	var all lifecycle.Services
	all.Add(new(service))
	if all.Add(new(service)) {
		t.Error("the second call counts as a further use of a name")
	}
}

func TestNameIsInUseUntilItsLastServiceHasStopped(t *testing.T) {
	name := lifecycle.ServiceName{Name: "a"}
	for _, firstToStop := range []int{0, 1} {
		var all lifecycle.Services
		both := []*service{{name: name}, {name: name}}
		if all.Add(both[0]) || !all.Add(both[1]) {
			t.Error("want that only the second service uses the name again")
		}
		both[firstToStop].stopped = true
		if all.Remove(both[firstToStop]) || !all.InUse(name) {
			t.Errorf("the name is free after service %d has stopped", firstToStop)
		}
	}
}

// A program may start a service again as soon as Stop has returned.
func TestNameIsFreeBeforeItsStoppedServiceIsRemoved(t *testing.T) {
	var all lifecycle.Services
	name := lifecycle.ServiceName{Name: "a"}
	first, second := &service{name: name, stopped: true}, &service{name: name}
	all.Add(first)
	if all.Add(second) {
		t.Error("the second service uses the name again")
	}
	all.Remove(first)
	second.stopped = true
	if all.Add(&service{name: name}) {
		t.Error("the third service uses the name again")
	}
}
