package stores

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/simba-go/simba/backend/postgres"
)

func TestKeywordFormWorksLikeAURL(t *testing.T) {
	const password = "it's a&b"
	file := filepath.Join(t.TempDir(), "password")
	if err := os.WriteFile(file, []byte(password), 0o600); err != nil {
		t.Fatal(err)
	}
	quote := strings.NewReplacer(`\`, `\\`, "'", `\'`).Replace
	for _, login := range []string{"password='" + quote(password) + "'", "password_file='" + quote(file) + "'"} {
		l, err := Parse(`"host=db ` + login + ` simba_schema=locks"` + "\n")
		if err != nil {
			t.Fatal(err)
		}
		config, options, err := postgres.ParseURL(l.WithFewConnections().URL)
		if err != nil {
			t.Fatal(err)
		}
		if c := config.ConnConfig; c.Host != "db" || c.Password != password || config.MaxConns != 1 || options.Schema != "locks" {
			t.Errorf("%s: got %s", login, l.URL)
		}
		if got := l.Hide("the password is " + password); got != "the password is xxxxx" {
			t.Errorf("%s: got %q", login, got)
		}
	}
}

func TestOtherAssignmentsAreNoStore(t *testing.T) {
	for _, text := range []string{"SIMBA_STORE=redis://db", "Server=db;Database=app"} {
		if l, err := Parse(text); err == nil {
			t.Errorf("%s is a store of the kind %s", text, l.Kind)
		}
	}
}
