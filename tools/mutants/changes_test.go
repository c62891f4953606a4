package main

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestSampleSinceACommit(t *testing.T) {
	r := &runner{root: t.TempDir()}
	write := func(name string, statements ...string) {
		text := "package p\n\nfunc " + strings.TrimSuffix(name, ".go") + "() {\n" + strings.Join(statements, "\n") + "\n}\n"
		if err := os.WriteFile(filepath.Join(r.root, name), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	git := func(args ...string) {
		if _, err := r.git(t.Context(), append([]string{"-c", "user.name=test", "-c", "user.email=test@example.com"}, args...)...); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.WriteFile(filepath.Join(r.root, "go.mod"), []byte("module p\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	write("edited.go", "a++", "b++", "c++", "gone++", "d++", "e++")
	write("moved.go", "m++")
	write("unchanged.go", "u++")
	git("init")
	git("add", ".")
	git("commit", "-m", "old")
	git("mv", "moved.go", "renamed.go")
	write("edited.go", "a++", "one++", "c++", "d++", "two++", "three++", "e++")
	write("untracked.go", "four++")

	s, err := newSample(t.Context(), r, options{names: []string{"."}, generate: 100, since: "HEAD"})
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, e := range s.edits {
		got = append(got, e.old)
	}
	slices.Sort(got)
	if want := []string{"four++", "one++", "three++", "two++"}; !slices.Equal(got, want) || s.population != len(want) {
		t.Errorf("got %q of %d, want %q", got, s.population, want)
	}

	_, err = newSample(t.Context(), r, options{names: []string{"."}, generate: 1, since: "mistyped"})
	if err == nil || !strings.Contains(err.Error(), "mistyped") {
		t.Errorf("got %v, want an error that names the commit", err)
	}
}
