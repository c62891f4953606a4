//go:build unix

package passwordfile

import (
	"os"
	"syscall"
	"testing"
)

func TestLastPasswordStaysWhileTheFileIsUnusable(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	folder := t.TempDir()
	path := folder + "/secret"
	must(os.WriteFile(path, []byte("first"), 0o600))
	t.Chdir(folder)
	f, err := Open("secret")
	must(err)
	t.Chdir("/")
	expectSecond := func(when string) {
		if got := f.Password(); got != "second" {
			t.Errorf("%s: got %q", when, got)
		}
	}
	must(os.WriteFile(path, []byte("second"), 0o600))
	expectSecond("rotated")
	must(os.Truncate(path, 0))
	expectSecond("empty")
	must(os.Remove(path))
	expectSecond("removed")
	must(syscall.Mkfifo(path, 0o600))
	expectSecond("a pipe without a writer")
}
