package main

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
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

func TestOneBuildHasNestedEdits(t *testing.T) {
	const code = "package p\nfunc f() { if a < b { g() } }"
	edits, err := findEdits("p.go", code)
	if err != nil {
		t.Fatal(err)
	}
	for i := range edits {
		edits[i].number = i + 1
	}
	got := strings.Join(strings.Fields(withEdits(code, edits)), " ")
	want := "package p func f() { if isMutant(1) { } else { " +
		"if (!isMutant(2) && ((!isMutant(3) && (a < b) || isMutant(3) && (a <= b))) || isMutant(2) && (a >= b)) { " +
		"if isMutant(4) { } else { g() } } } }"
	if got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}

func TestOnlySwapsOfOneStatementCross(t *testing.T) {
	edits, err := findEdits("p.go", "package p\nfunc f() { a(); b(); c() }")
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for i, e := range edits {
		for _, other := range edits[i+1:] {
			if e.crosses(other) {
				got = append(got, e.old+" | "+other.old)
			}
		}
	}
	if want := []string{"a(); b() | b(); c()"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// TestGenerate tests the mutants of a project: one for the simulator, one for the tests of its package, one for a child process
// of the API's tests, one without an effect, and one that no test reaches.
func TestGenerate(t *testing.T) {
	keep := t.TempDir()
	code, stdout, stderr := runMutants(t, "-root", project, "-seeds", "100", "-keep", keep, fmt.Sprint("-confine=", canConfine() == nil),
		"-generate", "10", ".", "./queue")
	if code != 0 || stderr != "" {
		t.Errorf("code %d, want 0; stderr %q, want none", code, stderr)
	}
	if kept, err := os.ReadFile(filepath.Join(keep, "results.txt")); string(kept) != stdout {
		t.Errorf("results.txt differs from the output: %v\n%s", err, kept)
	}
	got := regexp.MustCompile(`\s+(\d+ s\s+)?`).ReplaceAllString(stdout, " ")
	for _, want := range []string{
		" api.TestBroken fails without a mutant, and is left out",
		" comparison caught: invariant 1, seed ",
		" queue/queue.go:10 removed statement caught: TestAdd ",
		" queue/queue.go:16 removed statement caught: TestSame ",
		" queue/queue.go:11 removed statement survives 1 of 1 tests @@ queue/queue.go - q.unused++ ",
		" queue/queue.go:21 removed statement survives: no test reaches it ",
		" 6 mutants: 4 caught, 2 survived (1 not reached, 0 with tests left to run)",
	} {
		if !strings.Contains(got, want) {
			t.Errorf("the output lacks %q:\n%s", want, stdout)
		}
	}
}

func TestFurtherTests(t *testing.T) {
	keep := t.TempDir()
	code, stdout, stderr := runMutants(t, "-root", project, "-seeds", "100", "-keep", keep, "-confine=false",
		"-generate", "10", "-tests", "./queue", ".")
	tests, err := os.ReadFile(filepath.Join(keep, "tests.txt"))
	if code != 0 || err != nil || !strings.Contains(string(tests), "queue.TestAdd") || strings.Contains(stdout, "queue.go") {
		t.Errorf("want the tests of queue, but none of its mutants; got the code %d, %v and\n%s%s%s", code, err, tests, stdout, stderr)
	}
}
