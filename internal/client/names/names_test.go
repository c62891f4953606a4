package names_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/client/names"
)

func TestReservedNames(t *testing.T) {
	seen := make(map[string]bool)
	for _, text := range []string{
		"a:simba.runs", "a_simba.runs:simba.", ":simba.", ":simba:simba.", "simba.requests", "simba.copy",
		"a:slot.0", "a:slot.499", "a:slot.queue", "a:reader.7", "a:reader.alone",
		"a:simba.b c", strings.Repeat("x", 100) + ":simba.runs",
	} {
		if _, ok := errors.AsType[*backend.NameError](names.Check(text)); !ok {
			t.Errorf("Check(%q) returns no NameError", text)
		}
		name := names.For(text)
		if err := names.Check(name); err != nil || seen[name] {
			t.Errorf("For(%q) = %q, which is taken or invalid: %v", text, name, err)
		}
		seen[name] = true
	}
}

func TestSimilarNamesStayValid(t *testing.T) {
	for _, name := range []string{
		"user:42", "room:join", "team:member:3", "a:simba", "a:simbas.b", "simba.report", "a.simba.b",
		"a:slot", "a:slot.500", "a:slot.x", "slot.0",
	} {
		if err := names.Check(name); err != nil || names.For(name) != name {
			t.Errorf("For(%q) = %q, and Check returns %v", name, names.For(name), err)
		}
	}
}

// Stored names depend on the results.
func TestForKeepsTheNamesOfOtherTexts(t *testing.T) {
	for _, text := range []string{"", "a b", "a b:slot.0", "a simba.b", strings.Repeat("x", 130) + ":simba.runs"} {
		if got, want := names.For(text), backend.NameFor(text); got != want {
			t.Errorf("For(%q) = %q, want %q", text, got, want)
		}
	}
}
