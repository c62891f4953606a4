//go:build linux

package oracle_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/simba-go/simba/internal/testkit/testprogram"
)

// root is the folder of the working tree.
var root = must(filepath.Abs("../.."))

// A version is a folder with two executables of one commit: simba and programs.
type version string

func (v version) path(program string) string { return filepath.Join(string(v), program) }

func lastRelease() string { return lastReleases(1)[0] }

func lastReleases(n int) []string {
	releases := strings.Fields(string(must(os.ReadFile(filepath.Join(root, ".ci/releases")))))
	return releases[len(releases)-n:]
}

// resolve returns the full hash of a commit.
func resolve(t testing.TB, commit string) string {
	t.Helper()
	hash, err := exec.Command("git", "rev-parse", "--verify", commit+"^{commit}").Output()
	if err != nil {
		t.Fatalf("unknown commit %q: want a clone with its history: %v", commit, err)
	}
	return strings.TrimSpace(string(hash))
}

// build builds a commit, or the working tree if commit is empty.
func build(t *testing.T, commit string) version {
	source := sourceOf(t, commit)
	files := must(filepath.Glob(filepath.Join(root, "test/oracle/programs/*.go")))
	needs := map[string]string{
		"set_test.go": "schedule_set.go", "stall_test.go": "internal/watchdog", "reliable_test.go": "schedule/reliable.go",
		"fleet_test.go": "schedule/reliable.go",
	}
	for file, feature := range needs {
		if exists(filepath.Join(source, feature)) {
			continue
		}
		if commit == "" {
			t.Fatalf("%s has moved, so %s needs a different sign of its feature", feature, file)
		}
		files = slices.DeleteFunc(files, func(f string) bool { return filepath.Base(f) == file })
	}

	v := buildCommand(t, commit)
	programs := []string{"-o", v.path("programs"), "-c", "-vet=off"}
	execute(t, source, "go", slices.Concat([]string{"test"}, buildFlags, programs, files)...)
	return v
}

// With the same drivers in all versions, only Simba differs, and they are compiled once.
var buildFlags = []string{"-modfile", filepath.Join(root, "go.mod"), "-buildvcs=false", "-ldflags=-s"}

// buildCommand is like build, but leaves out the programs.
func buildCommand(t *testing.T, commit string) version {
	v := version(t.TempDir())
	command := []string{"-o", v.path("simba"), "./cmd/simba"}
	execute(t, sourceOf(t, commit), "go", slices.Concat([]string{"build"}, buildFlags, command)...)
	return v
}

func sourceOf(t *testing.T, commit string) string {
	if commit == "" {
		return root
	}
	return extract(t, resolve(t, commit))
}

// extract returns a folder with the source of a commit. The folder stays in the cache of the tests,
// because Go reuses compiled packages only if their path is the same.
func extract(t testing.TB, hash string) string {
	dir := filepath.Join(testprogram.Cache(), "source-"+hash)
	if exists(dir) {
		return dir
	}
	check(os.MkdirAll(testprogram.Cache(), 0o755))
	partial := must(os.MkdirTemp(testprogram.Cache(), "partial-"))
	defer os.RemoveAll(partial)
	execute(t, root, "bash", "-o", "pipefail", "-c", `git archive "$0" | tar -x -C "$1"`, hash, partial)
	// A concurrent test may have been faster.
	if err := os.Rename(partial, dir); !exists(dir) {
		t.Fatal(err)
	}
	return dir
}

func execute(t testing.TB, dir, program string, args ...string) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), program, args...)
	cmd.Dir = dir
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("in %s: %v: %v\n%s", dir, cmd, err, out)
	}
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}
