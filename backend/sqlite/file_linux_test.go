package sqlite

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/testkit/testprocess"
)

// inNamespaces returns a command that runs a script and then this test binary in new namespaces. Mounts of the script are not
// visible outside.
func inNamespaces(tb testing.TB, script, role string, args ...any) *exec.Cmd {
	tb.Helper()
	unshare := []string{"unshare", "--user", "--map-root-user", "--mount", "sh", "-c"}
	if out, err := exec.Command(unshare[0], append(unshare[1:], "mount -t tmpfs tmpfs /tmp")...).CombinedOutput(); err != nil {
		tb.Skipf("this system cannot mount in a namespace: %v: %s", err, out)
	}
	cmd := command(role, args...)
	cmd.Args = append(append(unshare, script+` && exec "$0" "$@"`), cmd.Args...)
	cmd.Path, _ = exec.LookPath("unshare")
	return cmd
}

func init() {
	roles["open"] = openRole
	roles["open unprivileged"] = unprivilegedOpenRole
	roles["fill"] = fillRole
}

// unprivilegedOpenRole is openRole without capabilities, so that the mode bits apply to root as well.
func unprivilegedOpenRole(p *roleProcess) error {
	if os.Geteuid() != 0 || os.Getenv("WITHOUT_CAPABILITIES") != "" {
		return openRole(p)
	}
	// Capabilities belong to a thread, and the store uses several. So the process starts again.
	runtime.LockOSThread()
	header := unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}
	var none [2]unix.CapUserData
	err := errors.Join(unix.Capset(&header, &none[0]), unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0))
	if err != nil {
		return err
	}
	return unix.Exec("/proc/self/exe", os.Args, append(os.Environ(), "WITHOUT_CAPABILITIES=1"))
}

// openRole has the argument PATH. It opens a store and a session, and reports "ok", or whether the error is ErrReadOnly and the
// error.
func openRole(p *roleProcess) error {
	err := withSession(p.args[0], time.Hour, func(context.Context, *Store, string) error { return nil })
	if err != nil {
		p.report(errors.Is(err, ErrReadOnly), err)
	} else {
		p.report("ok")
	}
	return nil
}

// If a file or its folder is not writable, Open returns an error, not only the first write.
func TestReadOnly(t *testing.T) {
	const readOnly = "mount --bind %[1]q %[1]q && mount -o remount,bind,ro %[1]q"
	for _, c := range []struct {
		name         string
		file, folder os.FileMode
		mounted      bool // read-only
		create       bool // a file beside the one that is there
		want         string
	}{
		{"mount", 0o600, 0o700, true, false, "true simba: sqlite: "},
		{"mount of a new file", 0o600, 0o700, true, true, "false simba: sqlite: "},
		{"file", 0o400, 0o700, false, false, "true simba: sqlite: "},
		{"folder", 0o600, 0o500, false, false, "true simba: sqlite: "},
		{"folder of a new file", 0o600, 0o500, false, true, "false simba: sqlite: "},
		{"writable", 0o600, 0o700, false, false, "ok"},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := newStore(t, systemEnvironment())
			if err := s.Close(); err != nil {
				t.Fatal(err)
			}
			path, folder := s.path, filepath.Dir(s.path)
			if c.create {
				path += ".new"
			}
			if err := errors.Join(os.Chmod(s.path, c.file), os.Chmod(folder, c.folder)); err != nil {
				t.Fatal(err)
			}
			defer os.Chmod(folder, 0o700)
			cmd := command("open unprivileged", path)
			if c.mounted {
				cmd = inNamespaces(t, fmt.Sprintf(readOnly, folder), "open", path)
			}
			line := testprocess.Start(t, cmd).Line()
			if !strings.HasPrefix(line, c.want) || c.want != "ok" && !strings.Contains(line, "writable") {
				t.Errorf("the process reported %q, want %q", line, c.want)
			}
			if _, err := os.Stat(path + "-wal"); c.want != "ok" && err == nil {
				t.Error("the process created a -wal file that cannot be written")
			}
		})
	}
}

// fillRole has the argument FOLDER. It fills the file system, frees some space, and checks that no lease is lost.
func fillRole(p *roleProcess) error {
	ballast := filepath.Join(p.args[0], "ballast")
	if err := os.WriteFile(ballast, make([]byte, 1<<20), 0o600); err != nil {
		return err
	}
	if _, err := MigrateURL(context.Background(), "sqlite:"+filepath.Join(p.args[0], "unused.db"), backend.MigrateOptions{}); err != nil {
		return err
	}
	err := withSession(filepath.Join(p.args[0], "leases.db"), time.Hour, func(ctx context.Context, s *Store, session string) error {
		return fill(ctx, p, s, session, ballast)
	})
	if err == nil {
		err = readOnFullDisk(filepath.Join(p.args[0], "unused.db"), ballast)
	}
	if err == nil {
		p.report("ok")
	}
	return err
}

// readOnFullDisk reads a file that no process has open, when there is no space for its -shm.
func readOnFullDisk(path, ballast string) error {
	if err := os.WriteFile(ballast, make([]byte, 4<<20), 0o600); err == nil {
		return errors.New("the disk is not full")
	}
	ctx := context.Background()
	if _, err := Open(ctx, path); !errors.Is(err, ErrFull) {
		return fmt.Errorf("opening for writing: %v", err)
	}
	s, err := Open(ctx, path, MustExist())
	if err != nil {
		return err
	}
	if _, err := s.Open(ctx, time.Hour, ""); !errors.Is(err, ErrFull) {
		return fmt.Errorf("opening a session: %v", err)
	}
	_, inspected := s.Inspect(ctx, nil)
	_, listed := s.ListNotes(ctx, backend.NoteQuery{Limit: 1})
	_, diagnosed := s.Diagnose(ctx)
	return errors.Join(inspected, listed, diagnosed, s.Close())
}

func fill(ctx context.Context, p *roleProcess, s *Store, session, ballast string) error {
	var owned []backend.Lease
	take := func() error {
		names := make([]string, 100)
		for i := range names {
			names[i] = fmt.Sprintf("%0*d", backend.MaxName, len(owned)+i)
		}
		outcomes, err := s.Acquire(ctx, session, names, backend.AllOrNone)
		for _, o := range outcomes {
			owned = append(owned, backend.Lease{Name: o.Name, Token: o.Token})
		}
		return err
	}
	var err error
	for err == nil {
		err = take()
	}
	if !errors.Is(err, ErrFull) {
		return fmt.Errorf("on a full disk: %w", err)
	}
	if _, err := s.ReadNotes(ctx, []string{"name"}); err != nil {
		return err
	}
	p.report("full after", len(owned))
	if err := os.Remove(ballast); err != nil {
		return err
	}
	r, err := s.Renew(ctx, session, 0, true)
	if err != nil {
		return err
	}
	slices.SortFunc(r.Leases, func(a, b backend.Lease) int { return strings.Compare(a.Name, b.Name) })
	if !slices.Equal(r.Leases, owned) {
		return fmt.Errorf("the session has %d leases, want %d", len(r.Leases), len(owned))
	}
	return take()
}

// On a full disk, Acquire fails, no data are lost, and calls succeed again when there is space.
func TestFullDisk(t *testing.T) {
	dir := t.TempDir()
	p := testprocess.Start(t, inNamespaces(t, "mount -t tmpfs -o size=4m tmpfs "+dir, "fill", dir))
	t.Log(p.Line())
	p.Expect("ok")
}

// Open refuses a file that is mounted without its folder, because it would have other -wal and -shm files.
func TestFileMountedWithoutItsFolder(t *testing.T) {
	s := newStore(t, systemEnvironment())
	target := filepath.Join(t.TempDir(), "with a blank.db")
	script := fmt.Sprintf("touch '%[2]s' && mount --bind %[1]s '%[2]s'", s.path, target)
	line := testprocess.Start(t, inNamespaces(t, script, "open", target)).Line()
	if !strings.Contains(line, "mount the folder") {
		t.Errorf("the process reported %q, want the advice to mount the folder", line)
	}
}

// networkFileSystem does not refuse the file systems of local disks.
func TestLocalFileSystem(t *testing.T) {
	for _, folder := range []string{t.TempDir(), "/dev/shm", "/"} {
		if kind, err := networkFileSystem(folder); err != nil || kind != "" {
			t.Errorf("networkFileSystem(%s) = %q, %v, want a local file system", folder, kind, err)
		}
	}
	if _, err := networkFileSystem(filepath.Join(t.TempDir(), "missing")); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("networkFileSystem of a missing folder returned %v, want os.ErrNotExist", err)
	}
}
