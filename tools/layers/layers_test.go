package main

import (
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/simba-go/simba/tools/internal/source"
)

func TestTable(t *testing.T) {
	for _, problem := range checkTable(layers) {
		t.Error(problem)
	}
}

// A new dependency of the core needs a change of this test.
func TestCoreImportsNoDriver(t *testing.T) {
	light := []string{"github.com/looplab/fsm", "golang.org/x/sys", "golang.org/x/text"}
	core := map[string]bool{}
	for _, row := range layers {
		if !row.core {
			continue
		}
		core[row.pkg] = true
		if row.usesNet && row.pkg != "internal/startup" && row.pkg != "internal/startup/neterr" {
			t.Errorf("%s is core and may import net; only the packages that classify its errors may", row.pkg)
		}
		for _, outside := range strings.Fields(row.outside) {
			if !slices.Contains(light, outside) {
				t.Errorf("%s is core and may import %s; allowed are only %s", row.pkg, outside, light)
			}
		}
	}
	for _, pkg := range strings.Fields("actor term backend session election lock internal/task internal/schedule sim .") {
		if !core[pkg] {
			t.Errorf("%s is not core in the table", pkg)
		}
	}
}

func TestCheckTable(t *testing.T) {
	for name, test := range map[string]struct {
		table []layer
		want  string
	}{
		"none":           {[]layer{{pkg: "a"}, {pkg: "b", project: "a"}}, ""},
		"upward":         {[]layer{{pkg: "a", project: "b"}, {pkg: "b"}}, "table: a may import b, which is not above it in the table"},
		"itself":         {[]layer{{pkg: "a", project: "a"}}, "table: a may import a, which is not above it in the table"},
		"twice":          {[]layer{{pkg: "."}, {pkg: "."}}, "table: simba has two lines: merge them"},
		"core to driver": {[]layer{{pkg: "sql"}, {pkg: "a", core: true, project: "sql"}}, "table: a is core, but may import sql, which is not core"},
	} {
		t.Run(name, func(t *testing.T) {
			if got := strings.Join(checkTable(test.table), "\n"); got != test.want {
				t.Errorf("got  %s\nwant %s", got, test.want)
			}
		})
	}
}

func TestCheckImports(t *testing.T) {
	table := []layer{
		{pkg: "actor", core: true, outside: "github.com/looplab/fsm"},
		{pkg: "sqlite", project: "actor", outside: "modernc.org/sqlite"},
		{pkg: "session", core: true, project: "actor"},
		{pkg: ".", core: true, project: "session", tests: "sqlite", drivers: "github.com/jackc/pgx/v5"},
	}
	const own = module + "/"
	for name, test := range map[string]struct{ file, imports, want string }{
		"nothing":             {"actor/a.go", "", ""},
		"standard library":    {"actor/a.go", "time", ""},
		"allowed from below":  {"session/a.go", own + "actor", ""},
		"allowed module":      {"actor/a.go", "github.com/looplab/fsm", ""},
		"below an allowed":    {"sqlite/a.go", "modernc.org/sqlite/lib", ""},
		"heavy off the core":  {"sqlite/a.go", "database/sql", ""},
		"heavy in a test":     {"actor/a_test.go", "os/exec", ""},
		"itself in a test":    {"session/a_test.go", own + "session", ""},
		"sim in a test":       {"actor/a_test.go", own + "sim", ""},
		"goleak in a test":    {"actor/a_test.go", "go.uber.org/goleak", ""},
		"driver in its tests": {"a_test.go", own + "sqlite", ""},
		"module in its tests": {"a_test.go", "github.com/jackc/pgx/v5", ""},

		"upward":               {"actor/a.go", own + "session", "actor/a.go:2:8: actor must not import session; allowed packages: none"},
		"the root":             {"session/a.go", module, "session/a.go:2:8: session must not import simba; allowed packages: actor"},
		"a driver package":     {"session/a.go", own + "sqlite", "session/a.go:2:8: session must not import sqlite; allowed packages: actor"},
		"a driver in a test":   {"session/a_test.go", own + "sqlite", "session/a_test.go:2:8: session must not import sqlite; allowed packages: actor, session, " + strings.Join(strings.Fields(testProject), ", ")},
		"a driver module":      {"session/a.go", "modernc.org/sqlite", `session/a.go:2:8: session must not import "modernc.org/sqlite"; allowed modules: none`},
		"on another system":    {"session/a_windows.go", "modernc.org/sqlite", `session/a_windows.go:2:8: session must not import "modernc.org/sqlite"; allowed modules: none`},
		"a similar module":     {"actor/a.go", "github.com/looplab/fsmother", `actor/a.go:2:8: actor must not import "github.com/looplab/fsmother"; allowed modules: github.com/looplab/fsm`},
		"a similar project":    {"actor/a.go", module + "x/y", `actor/a.go:2:8: actor must not import "` + module + `x/y"; allowed modules: github.com/looplab/fsm`},
		"only in its tests":    {"a.go", "github.com/jackc/pgx/v5", `a.go:2:8: simba must not import "github.com/jackc/pgx/v5"; allowed modules: none`},
		"heavy":                {"session/a.go", "net/http", `session/a.go:2:8: session is core and must not import "net/http"`},
		"cgo":                  {"session/a.go", "C", `session/a.go:2:8: session is core and must not import "C"`},
		"rapid outside a test": {"session/a.go", "pgregory.net/rapid", `session/a.go:2:8: session must not import "pgregory.net/rapid"; allowed modules: none`},
		"not in the table":     {"misc/a.go", "time", "misc: the package is not in the table: add it to tools/layers/table.go"},
	} {
		t.Run(name, func(t *testing.T) {
			text := "package p\n"
			if test.imports != "" {
				text += `import "` + test.imports + `"`
			}
			project, err := source.Read(fstest.MapFS{test.file: {Data: []byte(text)}}, ".")
			if err != nil {
				t.Fatal(err)
			}
			if got := strings.Join(checkImports(project, table), "\n"); got != test.want {
				t.Errorf("got  %s\nwant %s", got, test.want)
			}
		})
	}
}
