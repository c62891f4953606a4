//go:build unix

package setting

import (
	"os"
	"path/filepath"
	"testing"
)

func TestStoreURL(t *testing.T) {
	t.Setenv("HOME", "/home/me")
	t.Chdir(t.TempDir())
	for want, urls := range map[string][]string{
		"redis://h:1":          {"redis://h:1\n", " redis://h:1\r\n", `"redis://h:1"` + "\r", "'redis://h:1 '", "\ufeffredis://h:1\u00a0", "“redis://h:1”"},
		"sqlite:a b.db":        {"sqlite:a b.db\r", "sqlite: a b.db ", `sqlite:"a b.db"`, "'sqlite:a b.db'"},
		"sqlite:///a.db":       {"sqlite:///a.db\n"},
		"sqlite:/home/me/a.db": {"sqlite:~/a.db", "sqlite://~/a.db", `"sqlite:~/a.db"`},
		"sqlite:~a.db":         nil,
		"sqlite:it's":          nil,
		"mysql://u:p'@h/d?x='": nil,
		`"`:                    nil,
		"":                     {" ", `""`},
	} {
		for _, url := range append(urls, want) {
			if got, warning := StoreURL(url); got != want || warning != "" {
				t.Errorf("%q: got %q, %q; want %q", url, got, warning, want)
			}
		}
	}
}

func TestExistingFileStaysInUse(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, path := range []string{"a.db\r", "a.db ", `"a.db"`, "~/a.db"} {
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, nil, 0o600); err != nil {
			t.Fatal(err)
		}
		if got, warning := StoreURL("sqlite:" + path); got != "sqlite:"+path || warning == "" {
			t.Errorf("%q: got %q, %q; want the same file and a warning", path, got, warning)
		}
	}
}
