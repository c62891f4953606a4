package main

import (
	"slices"
	"strings"
	"testing"
)

const code = `package p

func f(a, b int, on bool) {
	if on {
		g()
	}
	x := a < b || on
	a, b = 1, 2
	g()
	const c = 1 < 2
	if x == on {
		panic("equal")
	}
}
`

func TestFindEdits(t *testing.T) {
	edits, err := findEdits("p.go", code)
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, e := range edits {
		got = append(got, strings.Join(strings.Fields(e.what+": "+e.old+" -> "+e.new), " "))
	}
	want := []string{
		"removed statement: if on { g() } ->",
		"removed statement: a, b = 1, 2 ->",
		"removed assignment: a, b = 1, 2 -> b = 2",
		"removed assignment: a, b = 1, 2 -> a = 1",
		"removed statement: g() ->",
		"swapped statements: a, b = 1, 2 g() -> g() a, b = 1, 2",
		`removed statement: if x == on { panic("equal") } ->`,
		"negated condition: on -> !(on)",
		"removed statement: g() ->",
		"negated condition: on -> !(on)",
		"removed condition: a < b || on -> on",
		"removed condition: a < b || on -> a < b",
		"negated comparison: a < b -> a >= b",
		"shifted comparison: a < b -> a <= b",
		"negated comparison: x == on -> x != on",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got:\n%s\nwant:\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

// TestGenerate tests the four mutants of a project: one for the simulator, one for the tests of its package, one for those of
// the root package, and one without an effect.
func TestGenerate(t *testing.T) {
	code, stdout, stderr := runMutants(t, "-root", project, "-seeds", "100", "-generate", "10", ".", "./queue")
	if code != 0 || stderr != "" {
		t.Errorf("code %d, want 0; stderr %q, want none", code, stderr)
	}
	stdout = strings.Join(strings.Fields(stdout), " ")
	for _, want := range []string{
		" comparison invariant 1, seed ",
		" queue/queue.go:10 removed statement - TestAdd ",
		" queue/queue.go:16 removed statement - TestSame ",
		" survives: removed statement in line 11 @@ queue/queue.go - q.unused++ ",
		" 4 mutants: the simulator caught 1 (25 %) within 100 seeds, the tests 2 more (50 %), and 1 survived",
	} {
		if !strings.Contains(stdout, want) {
			t.Errorf("the output lacks %q:\n%s", want, stdout)
		}
	}
}
