//go:build unix

package testmachine

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestTempRootAvoidsUnsuitableFolders(t *testing.T) {
	t.Setenv("TMPDIR", "/tmp")
	fallback := TempRoot()
	base := ShortDir(t)
	if err := errors.Join(os.Chmod(base, 0o755), os.Symlink("ok", base+"/link")); err != nil {
		t.Fatal(err)
	}
	long := strings.Repeat("x", 32)
	for name, mode := range map[string]os.FileMode{"ok": 0o755, "a b": 0o755, long: 0o755, "own": 0o700} {
		dir := filepath.Join(base, name)
		if err := errors.Join(os.Mkdir(dir, mode), os.Chmod(dir, mode)); err != nil {
			t.Fatal(err)
		}
	}
	for name, want := range map[string]string{
		"ok": base + "/ok", "link": base + "/ok", "a b": fallback, long: fallback, "own": fallback,
	} {
		t.Setenv("TMPDIR", filepath.Join(base, name))
		if got := TempRoot(); got != want {
			t.Errorf("%s: got %s, want %s", name, got, want)
		}
	}
}
