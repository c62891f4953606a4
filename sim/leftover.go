package sim

import (
	"fmt"
	"reflect"
	"strings"
	"time"

	"github.com/simba-go/simba/actor"
)

// Leftover compares the client's session actor, its permits and what it knows of an outage with a client that has just
// been started. It describes the first difference that an earlier session, term or fault has left behind: a counter, a flag, a duration, the
// size of a table or a timer. It returns an empty string if there is none. Both clients must have a live session, and must have
// given up all names.
func (c *Client) Leftover(fresh *Client) string {
	old, new := c.Session.(*simActor), fresh.Session.(*simActor)
	if d := difference(reflect.ValueOf(old.behavior), reflect.ValueOf(new.behavior), make(map[uintptr]bool)); d != "" {
		return strings.TrimPrefix(d, ".behavior.")
	}
	if d := difference(reflect.ValueOf(c.outage), reflect.ValueOf(fresh.outage), make(map[uintptr]bool)); d != "" {
		return "outage" + d
	}
	if c.permits != nil {
		used, unused := c.permits.(*simActor).behavior, fresh.permitManager().(*simActor).behavior
		if d := difference(reflect.ValueOf(used), reflect.ValueOf(unused), make(map[uintptr]bool)); d != "" {
			return "permits" + d
		}
	}
	for _, t := range old.timers {
		msg := reflect.TypeOf(t.msg)
		if n, want := old.countTimers()[msg], new.countTimers()[msg]; !t.done && n > want {
			return fmt.Sprintf("timers with the message %v (%d, and %d in a new client)", msg, n, want)
		}
	}
	return ""
}

// countTimers counts the pending timers of an actor by the types of their messages.
func (a *simActor) countTimers() map[reflect.Type]int {
	count := make(map[reflect.Type]int)
	for _, t := range a.timers {
		if !t.done {
			count[reflect.TypeOf(t.msg)]++
		}
	}
	return count
}

// difference returns the path of the first field in which two values of a type differ, and the difference. It ignores what may
// differ between two clients: texts, instants, and the numbers of calls, tokens and revisions, which are unsigned. It compares
// only the lengths of slices and maps, and whether interfaces are nil.
func difference(old, new reflect.Value, seen map[uintptr]bool) string {
	switch old.Kind() {
	case reflect.Struct:
		for i := range old.NumField() {
			if d := difference(old.Field(i), new.Field(i), seen); d != "" {
				return "." + old.Type().Field(i).Name + d
			}
		}
	case reflect.Pointer:
		if old.IsNil() || new.IsNil() {
			return differs(!old.IsNil(), !new.IsNil(), "set: ")
		}
		if old.Pointer() != new.Pointer() && !seen[old.Pointer()] {
			seen[old.Pointer()] = true
			return difference(old.Elem(), new.Elem(), seen)
		}
	case reflect.Interface:
		if old.IsNil() || new.IsNil() {
			return differs(!old.IsNil(), !new.IsNil(), "set: ")
		}
		if old.Elem().Type().Implements(reflect.TypeFor[actor.Behavior]()) {
			return difference(old.Elem(), new.Elem(), seen)
		}
	case reflect.Slice, reflect.Map:
		return differs(old.Len(), new.Len(), "entries: ")
	case reflect.Bool:
		return differs(old.Bool(), new.Bool(), "")
	case reflect.Int:
		return differs(old.Int(), new.Int(), "")
	case reflect.Uint8:
		return differs(old.Uint(), new.Uint(), "")
	case reflect.Int64:
		if old.Type() == reflect.TypeFor[time.Duration]() {
			return differs(time.Duration(old.Int()), time.Duration(new.Int()), "")
		}
	}
	return ""
}

// differs describes a difference of two values, which come after label.
func differs[T comparable](old, new T, label string) string {
	if old == new {
		return ""
	}
	return fmt.Sprintf(" (%s%v, and %v in a new client)", label, old, new)
}
