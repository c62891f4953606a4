// Package testmachine hides the settings of the machine from tests that would depend on them. Call
// the functions whose names start with Use from TestMain, before it starts goroutines.
package testmachine

import (
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"testing"
	"time"
)

// UseUTC makes UTC the local time zone of this process, for tests that compare printed times.
func UseUTC() { time.Local = time.UTC }

// UsePlainSettings gives this process and its children the umask 022, the locale C and a temporary
// folder like [TempRoot]. It is for tests that write shell scripts or check permissions.
func UsePlainSettings() {
	UseDefaultUmask()
	os.Setenv("LC_ALL", "C")
	os.Setenv("TMPDIR", TempRoot())
}

// plainPath matches a path that needs no quotes, and leaves room for the name of a socket.
var plainPath = regexp.MustCompile(`^[\w/.-]{1,32}$`)

// TempRoot returns a folder for temporary files that all users can reach. Its path is short, and has
// no symbolic links or special characters. It is [os.TempDir] if that qualifies, and otherwise /tmp.
func TempRoot() string {
	if runtime.GOOS == "windows" {
		return os.TempDir()
	}
	for _, dir := range []string{os.TempDir(), "/tmp"} {
		dir, err := filepath.EvalSymlinks(dir)
		if err == nil && filepath.IsAbs(dir) && plainPath.MatchString(dir) && isReachable(dir) {
			return dir
		}
	}
	return os.TempDir()
}

// isReachable reports whether other users may enter dir. Under root, some tests change the user.
func isReachable(dir string) bool {
	info, err := os.Stat(dir)
	if err != nil || info.Mode().Perm()&0o001 == 0 {
		return false
	}
	return dir == "/" || isReachable(filepath.Dir(dir))
}

// ShortDir returns a new folder in [TempRoot], which is removed at the end of the test.
func ShortDir(tb testing.TB) string {
	tb.Helper()
	dir, err := os.MkdirTemp(TempRoot(), "")
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { os.RemoveAll(dir) })
	return dir
}

// Executable returns a path of the test binary that needs no quotes. The binary itself is in the
// temporary folder of the go command.
func Executable(tb testing.TB) string {
	tb.Helper()
	target, err := os.Executable()
	if err != nil {
		tb.Fatal(err)
	}
	if runtime.GOOS == "windows" { // links need a privilege
		return target
	}
	link := filepath.Join(ShortDir(tb), filepath.Base(target))
	if err := os.Symlink(target, link); err != nil {
		tb.Fatal(err)
	}
	return link
}
