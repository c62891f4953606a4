package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/simba-go/simba/tools/internal/repo"
)

func TestReleasedModuleNeedsItsInternalPackages(t *testing.T) {
	t.Setenv("GOPROXY", "off")
	store := fstest.MapFS{
		"go.mod": {Data: []byte(strings.ReplaceAll(
			"module MAIN/store\ngo 1.26\nrequire MAIN v0.1.0\nreplace MAIN => ../", "MAIN", repo.Path))},
		"store.go": {Data: []byte(
			`package store; import "` + repo.Path + `/internal/x"; func Open() { x.Private() }`)},
	}
	l := repo.NewLoader()
	for _, c := range []struct{ from, to, want string }{
		{"func Private", "func Added() {}; func Private", ""},
		{"Private", "Other", "undefined: x.Private"},
		{"Private()", "Private(int)", "not enough arguments"},
		{"package x", "//go:build ignore\n\npackage x", "internal/x"},
	} {
		released := filepath.Join(project(t, "", ""), "store")
		if err := os.CopyFS(released, store); err != nil {
			t.Fatal(err)
		}
		if _, err := l.Load(released, nil); err != nil {
			t.Fatalf("with its own release: %v", err)
		}
		err := checkNested(l, released, project(t, c.from, c.to))
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s -> %s: got %v, want %q", c.from, c.to, err, c.want)
		}
	}
}

func TestReleasedTestsNeedTheirImports(t *testing.T) {
	t.Setenv("GOPROXY", "off")
	for folder, exists := range map[string]bool{"internal/x": true, "internal/moved": false} {
		released := t.TempDir()
		err := os.CopyFS(released, fstest.MapFS{
			"go.mod":        {Data: []byte(strings.ReplaceAll("module MAIN/store\ngo 1.26\nrequire MAIN v0.1.0", "MAIN", repo.Path))},
			"store.go":      {Data: []byte("package store")},
			"store_test.go": {Data: []byte(`package store_test; import _ "` + repo.Path + "/" + folder + `"`)},
		})
		if err != nil {
			t.Fatal(err)
		}
		err = checkNested(repo.NewLoader(), released, project(t, "", ""))
		if (err == nil) != exists || err != nil && !strings.Contains(err.Error(), folder+", which is gone") {
			t.Errorf("%s: got %v", folder, err)
		}
	}
}
