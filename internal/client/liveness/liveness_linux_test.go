package liveness

import (
	"crypto/rand"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/storecall"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// create returns the file of a client with a new session.
func create(t *testing.T, dir string) *File {
	t.Helper()
	f, err := Create(dir, time.Hour)
	check(t, err)
	t.Cleanup(f.Close)
	check(t, f.Announce(rand.Text()))
	return f
}

// die does to the file what the end of the process does.
func (f *File) die() { f.file.Close() }

func expectDead(t *testing.T, observer *File, want ...string) {
	t.Helper()
	for range 2 { // a scan changes nothing
		if got, _ := observer.Scan(); !slices.Equal(got, want) {
			t.Fatalf("the dead sessions are %q, want %q", got, want)
		}
	}
}

func TestOnlyDeathCounts(t *testing.T) {
	dir := t.TempDir()
	observer, owner := create(t, dir), create(t, dir)
	create(t, dir).Close()
	longAgo := time.Now().Add(-1000 * time.Hour)
	check(t, os.Chtimes(owner.file.Name(), longAgo, longAgo)) // as if it were frozen
	expectDead(t, observer)
	replacement := rand.Text()
	check(t, owner.Announce(replacement))
	owner.die()
	expectDead(t, observer, replacement)
}

func TestCopiesProveNothing(t *testing.T) {
	dir, other := t.TempDir(), t.TempDir()
	owner := create(t, dir)
	check(t, os.CopyFS(other, os.DirFS(dir)))
	expectDead(t, create(t, other))

	// A backup is restored over the directory.
	check(t, os.Rename(filepath.Join(other, filepath.Base(owner.file.Name())), owner.file.Name()))
	expectDead(t, create(t, dir))
}

// A snapshot of a disk has the same inodes on a different machine.
func TestOtherBootProvesNothing(t *testing.T) {
	dir := t.TempDir()
	owner := create(t, dir)
	boot, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	check(t, err)
	owner.record.File = strings.Replace(owner.record.File, string(boot[:36]), "00000000-0000-0000-0000-000000000000", 1)
	check(t, owner.Announce(rand.Text()))
	owner.die()
	expectDead(t, create(t, dir))
}

func TestProgramsDoNotInheritTheLock(t *testing.T) {
	dir := t.TempDir()
	observer, owner := create(t, dir), create(t, dir)
	cat := exec.Command("cat")
	in, err := cat.StdinPipe()
	check(t, err)
	out, err := cat.StdoutPipe()
	check(t, err)
	check(t, cat.Start())
	defer cat.Wait()
	defer in.Close()
	in.Write([]byte("\n"))
	_, err = out.Read(make([]byte, 1)) // exec has ended
	check(t, err)
	owner.die()
	expectDead(t, observer, owner.record.Session)
}

func TestOldFilesAreRemoved(t *testing.T) {
	dir := t.TempDir()
	observer, owner := create(t, dir), create(t, dir)
	owner.die()
	old := time.Now().Add(-3 * time.Hour)
	for name, text := range map[string]string{"empty" + suffix: "", "damaged" + suffix: "{", "unrelated": ""} {
		check(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
		check(t, os.Chtimes(filepath.Join(dir, name), old, old))
	}
	check(t, os.Chtimes(owner.file.Name(), old, old))
	observer.Scan()
	left, _ := filepath.Glob(filepath.Join(dir, "*"))
	if want := []string{observer.file.Name(), filepath.Join(dir, "unrelated")}; !slices.Equal(left, want) {
		t.Errorf("the directory has %q, want %q", left, want)
	}
}

func TestUnsupported(t *testing.T) {
	if err := create(t, t.TempDir()).Announce("session-1"); !errors.Is(err, errors.ErrUnsupported) {
		t.Errorf("a session id from a counter: %v", err)
	}
	file, err := os.Open("/proc/self/stat")
	check(t, err)
	defer file.Close()
	if _, err := identify(file); !errors.Is(err, errors.ErrUnsupported) {
		t.Errorf("an unknown file system: %v", err)
	}
}

// failsOnce is a store that fails the first request to close a session.
type failsOnce struct{ calls int }

func (s *failsOnce) String() string { return "store" }

func (s *failsOnce) Tell(msg actor.Message) {
	answer := new(backend.CloseAnswer)
	if s.calls++; s.calls == 1 {
		answer.Err = backend.ErrUnreachable
	}
	msg.(*backend.CloseRequest).ReplyTo.Tell(answer)
}

// Clients of different stores share the directory, so each must get its turn.
func TestEachWatcherClosesUntilConfirmed(t *testing.T) {
	dir := t.TempDir()
	create(t, dir).die()
	for range 2 {
		store, confirmed := new(failsOnce), 0
		w := Watcher{
			File: create(t, dir), Session: func() string { return "" },
			Store: storecall.Store{Ref: store, Timeout: time.Minute}, Closed: func(string) { confirmed++ },
		}
		for range 4 {
			w.Check(t.Context())
		}
		if store.calls != 2 || confirmed != 1 {
			t.Errorf("%d calls, %d confirmed; want one that fails and one that succeeds", store.calls, confirmed)
		}
	}
}
