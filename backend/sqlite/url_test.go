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

func TestDriveInAURL(t *testing.T) {
	for _, c := range []struct{ goos, path, want string }{
		{"windows", "/C:/x.db", "C:/x.db"},
		{"windows", `C:\x.db`, `C:\x.db`},
		{"windows", "/data/x.db", "/data/x.db"},
		{"windows", "/x", "/x"},
		{"linux", "/C:/x.db", "/C:/x.db"},
	} {
		if got := localPath(c.goos, c.path); got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}
