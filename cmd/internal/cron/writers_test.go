package cron

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func TestAReloadChecksTheMode(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, store virtualStore, ran *recording) {
		file := newFile(t)
		file.Failover, file.Defaults.Exclusive = true, true // only exclusive lines reach the fake Execute
		m := startMachine(t, store, ran, file, "* * * * * a\n")
		os.Chmod(file.Path, 0o660)
		m.write("* * * * * b\n")
		expectRuns(t, ran, time.Minute, "00:01 a")
		m.expectLog("chmod go-w", 1)
		os.Chmod(file.Path, 0o640)
		expectRuns(t, ran, time.Minute, "00:02 b")
		m.expectLog("level=", 0)
	})
}

func TestOwnerAndMode(t *testing.T) {
	root := os.Geteuid() == 0
	for name, c := range map[string]struct {
		mode          os.FileMode
		chown         func(string, int, int) error
		problems      int
		alwaysRefused bool
	}{
		"only the owner":    {0o644, nil, 0, false},
		"group":             {0o664, nil, 1, false},
		"everyone":          {0o646, nil, 1, root},
		"owner of the file": {0o644, os.Chown, 1, false},
		"owner of the link": {0o644, os.Lchown, 1, false},
	} {
		t.Run(name, func(t *testing.T) {
			// The layout is that of a ConfigMap, but on a writable file system.
			file := newFile(t)
			os.Chmod(filepath.Dir(file.Path), 0o777)
			os.Symlink(t.TempDir(), filepath.Join(filepath.Dir(file.Path), "..data"))
			os.Symlink("..data/crontab", file.Path)
			os.WriteFile(file.Path, []byte("@daily a\n"), 0o600)
			os.Chmod(file.Path, c.mode)
			if c.chown != nil && c.chown(file.Path, 4711, -1) != nil {
				t.Skip("only root can change an owner")
			}
			content, err := file.Read()
			if err != nil {
				t.Fatal(err)
			}
			for _, file.Failover = range []bool{false, true} {
				got, refused := content.Load(), c.alwaysRefused || file.Failover && c.problems > 0
				if len(got.Errors)+len(got.Warnings) != c.problems || (got.Err() != nil) != refused {
					t.Errorf("failover %v: got the errors %v and the warnings %v", file.Failover, got.Errors, got.Warnings)
				}
				checked := content.Check()
				var text, json strings.Builder
				if err := errors.Join(checked.Err(), checked.Print(&text, time.Now()), checked.PrintJSON(&json, time.Now())); err != nil {
					t.Error(err)
				}
				if strings.Contains(text.String(), "will refuse to start") != refused ||
					strings.Contains(json.String(), "will refuse to start") != refused ||
					strings.Contains(json.String(), `"start_refused": true`) != refused {
					t.Errorf("failover %v: the start is refused: %v, but the check says:\n%s%s", file.Failover, refused, &text, &json)
				}
			}
		})
	}
}

func TestModeOfAConfigMapDoesNotCount(t *testing.T) {
	for name, c := range map[string]struct {
		link, readOnly, exempt bool
		host                   string
	}{
		"volume":           {link: true, readOnly: true, exempt: true},
		"subPath":          {host: "127.0.0.1", readOnly: true, exempt: true},
		"writable volume":  {link: true, host: "127.0.0.1"},
		"mount of systemd": {readOnly: true},
	} {
		t.Setenv("KUBERNETES_SERVICE_HOST", c.host)
		path := filepath.Join(t.TempDir(), "crontab")
		if c.link {
			os.Symlink(t.TempDir(), filepath.Join(filepath.Dir(path), "..data"))
			os.Symlink("..data/crontab", path)
		}
		os.WriteFile(path, nil, 0o600)
		os.Chmod(path, 0o777)
		info, err := os.Stat(path)
		if err != nil {
			t.Fatal(err)
		}
		got := writersOf(path, info, func(string) bool { return c.readOnly })
		if want := (writers{everyone: !c.exempt, group: !c.exempt}); got != want {
			t.Errorf("%s: got %+v, want %+v", name, got, want)
		}
	}
}
