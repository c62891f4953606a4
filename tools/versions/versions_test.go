package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/simba-go/simba/tools/internal/repo"
	"golang.org/x/mod/module"
)

// TestSetAndCheck follows a small repository without tags through its changes, without a network.
func TestSetAndCheck(t *testing.T) {
	t.Setenv("GOMODCACHE", t.TempDir())
	t.Setenv("GOFLAGS", "-modcacherw")
	t.Setenv("GOPROXY", "off")
	t.Setenv("GIT_ALLOW_PROTOCOL", "file")
	t.Setenv("GIT_CONFIG_GLOBAL", os.DevNull)
	p := &project{root: t.TempDir(), libraries: []string{"lib"}, command: "cmd"}
	git := func(args ...string) {
		t.Helper()
		if err := p.do(".", "git", args...); err != nil {
			t.Fatal(err)
		}
	}
	expand := strings.NewReplacer("SIMBA", repo.Path, "ZERO", module.ZeroPseudoVersion("v0"))
	commit := func(files map[string]string) {
		t.Helper()
		for name, text := range files {
			name = filepath.Join(p.root, name)
			if err := errors.Join(os.MkdirAll(filepath.Dir(name), 0o777), os.WriteFile(name, []byte(expand.Replace(text)), 0o666)); err != nil {
				t.Fatal(err)
			}
		}
		git("add", ".")
		git("commit", "-m", "change")
	}
	expect := func(args, want string) {
		t.Helper()
		var out strings.Builder
		err := p.run(&out, strings.Fields(args)...)
		if got := fmt.Sprint(&out, err); !strings.Contains(got, want) {
			t.Fatalf("%s: got %s, want %s", args, got, want)
		}
	}
	git("init")
	git("config", "user.name", "test")
	git("config", "user.email", "test@example.com")
	t.Setenv("GIT_COMMITTER_DATE", "2026-01-01T00:00:00Z")
	commit(map[string]string{
		"go.mod":     "module SIMBA\ngo 1.27",
		"a.go":       "package simba; const A = 1",
		"lib/go.mod": "module SIMBA/lib\ngo 1.27\nrequire SIMBA ZERO\nreplace SIMBA => ..",
		"lib/a.go":   `package lib; import "SIMBA"; const A = simba.A`,
		"cmd/go.mod": "module SIMBA/cmd\ngo 1.27\nrequire SIMBA/lib ZERO",
		"cmd/go.sum": "",
		"cmd/a.go":   `package main; import "SIMBA/lib"; func main() { println(lib.A) }`,
	})
	expect("check", "not in the history")
	expect("set 1.0", "invalid version")
	expect("set v0.3.0", "git tag lib/v0.3.0")
	t.Setenv("GIT_COMMITTER_DATE", "2026-01-02T00:00:00Z") // pseudo-versions are ordered by time
	commit(map[string]string{"b.go": "package simba; const B = 2"})
	expect("check", "<nil>")
	commit(map[string]string{"lib/b.go": `package lib; import "SIMBA"; func f() int { return simba.B }`})
	expect("check", "undefined: simba.B")
	commit(map[string]string{"c/c.go": "package c", "lib/c.go": `package lib; import _ "SIMBA/c"`})
	expect("check", "imports a package")
	expect("set", "<nil>")
}
