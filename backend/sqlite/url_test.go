package sqlite

import (
	"errors"
	"strings"
	"testing"

	"github.com/simba-go/simba/backend"
)

func FuzzParseURL(f *testing.F) {
	for url, want := range map[string]string{
		"sqlite:a.db": "a.db", "SQLite:///a%20b": "/a%20b", "sqlite:": "", "sqlite://host/a": "", "sqlite:a?mode=ro": "",
		"sqlite::memory:": "", "sqlite:///:memory:": "", "file:a.db": "",
	} {
		if path, err := parseURL(url); path != want {
			f.Errorf("%s: got %q and the error %v, want %q", url, path, err, want)
		}
		f.Add(url)
	}
	f.Fuzz(func(t *testing.T, url string) {
		path, err := parseURL(url)
		if (path == "") != errors.Is(err, backend.ErrURL) || !strings.HasSuffix(url, path) {
			t.Errorf("%q: got %q and the error %v", url, path, err)
		}
	})
}
