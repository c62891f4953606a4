package main

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/simba-go/simba/tools/internal/repo"
)

// project writes a small module, in which the text from is replaced with to.
func project(t *testing.T, from, to string) string {
	files := fstest.MapFS{}
	for name, text := range map[string]string{
		"go.mod":          "module " + repo.Path + "\ngo 1.26",
		"simba.go":        "package simba; const Limit = 1; type Holder struct{ Name string }; func Open(int) {}",
		"internal/x/x.go": "package x; func Private() {}",
		"metrics/m.go":    `package metrics; const name = "simba.term.ended"`,
		"cmd/x/x.go": `package main; const exitUsage, store = 64, "SIMBA_STORE"; var mux interface{ Handle(string, any) }
			func main() { mux.Handle("/livez", nil) }; type row struct{ Token uint64 ` + "`json:\"token\"` }",
	} {
		files[name] = &fstest.MapFile{Data: []byte(strings.Replace(text, from, to, 1))}
	}
	dir := t.TempDir()
	if err := os.CopyFS(dir, files); err != nil {
		t.Fatal(err)
	}
	return dir
}

func TestOnlyAdditionsPass(t *testing.T) {
	l, released, list := repo.NewLoader(), project(t, "", ""), filepath.Join(t.TempDir(), "surface.txt")
	old, err := l.Load(released, nil)
	if err := errors.Join(err, os.WriteFile(list, nil, 0o666), checkSurface(list, ".", sourceSurface(old), true)); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ from, to, want string }{
		{"Name string", "Name, Label string", ""},
		{"Private", "Other", ""},
		{"func main", "const exitNew = 1; func main", ""},
		{"Open(int)", "Dial(int)", "Open: removed"},
		{"Open(int)", "Open(int, ...int)", "Open: changed"},
		{"Limit = 1", "Limit = 2", "Limit: value changed"},
		{"Name string", "Name string; Tags []string", "comparable"},
		{"= 64", "= 65", "exitUsage 64"},
		{"SIMBA_STORE", "SIMBA_URL", "variable SIMBA_STORE"},
		{"/livez", "/healthz", "route /livez"},
		{`"token"`, `"fence"`, "row.token"},
		{"uint64", "string", "row.token uint64"},
		{"term.ended", "terms.ended", "metric simba.term.ended"},
	} {
		current, err := l.Load(project(t, c.from, c.to), nil)
		if err != nil {
			t.Fatal(err)
		}
		err = errors.Join(checkAPI(l, "release", released, current), checkSurface(list, ".", sourceSurface(current), false))
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s -> %s: got %v, want %q", c.from, c.to, err, c.want)
		}
	}
}

func TestHelpSurface(t *testing.T) {
	got := helpSurface("simba", "--json prints JSON.\n\nFlags:\n      --store URL   the store\n  -h, --help        this text\n")
	if want := []string{"command simba", "flag simba --store VALUE", "flag simba -h", "flag simba --help"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
