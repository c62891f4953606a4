package command

import (
	"os"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
)

var quickChecks = []string{"--health-interval", "20ms", "--health-retries", "2"}

// politeServer exits with 0 after SIGTERM.
const politeServer = `trap 'exit 0' TERM; echo started $SIMBA_TOKEN; while :; do sleep 0.05; done`

func TestUnhealthyCMDIsReplaced(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	start := func(id string) *process {
		flags := []string{"run", "x", "--http", "0", "--log-level", "info", "--health-cmd", `test -e "` + w.path(id) + `.$SIMBA_NAME"`}
		return w.start(slices.Concat(flags, quickChecks, []string{"--health-start-period", "1h", "--", "sh", "-c", politeServer})...)
	}
	first := start("first")
	first.line()
	page := first.pageURL(w)
	w.waitForAnswer(page, "/readyz", 200)
	if code, _ := fetch(t, page.JoinPath("/leader")); code != 503 {
		t.Errorf("/leader answers %d before CMD is healthy", code)
	}
	w.writeFile("first.x", "")
	w.waitForAnswer(page, "/leader", 200)

	w.writeFile("second.x", "")
	second := start("second").pageURL(w)
	w.waitForAnswer(second, "/readyz", 200)
	if err := os.Remove(w.path("first.x")); err != nil {
		t.Fatal(err)
	}
	w.waitForAnswer(second, "/leader", 200)
	w.waitForAnswer(page, "/leader", 503) // and not gone, although CMD has exited with 0
}

func TestUnhealthyCMDHasFailedWhateverItExitsWith(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	check := []string{"run", "x", "--once", "--health-cmd", "echo no answer; exit 3"}
	code, _, stderr := w.run(slices.Concat(check, quickChecks, []string{"--", "sh", "-c", politeServer})...)
	if code != 143 {
		t.Errorf("exit code %d, want 143", code)
	}
	wantParts(t, "the log", stderr, "CMD is unhealthy", "exited with 3: no answer")
}

func TestHealthCheckThatHangsIsKilled(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	check := []string{"run", "x", "--once", "--health-timeout", "300ms", "--health-cmd", `sleep 1000 & echo $! >> "` + w.path("pids") + `"; wait`}
	_, _, stderr := w.run(slices.Concat(check, quickChecks, []string{"--", "sleep", "1000"})...)
	wantParts(t, "the log", stderr, "the check took longer than 300ms")
	pids, _ := os.ReadFile(w.path("pids"))
	for _, pid := range strings.Fields(string(pids)) {
		if syscall.Kill(must(strconv.Atoi(pid)), 0) == nil {
			t.Errorf("the process %s of a check has outlived simba", pid)
		}
	}
}

func TestHealthCheckOfEachPartition(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	check := []string{"share", "g", "--partitions", "2", "--health-cmd", `test $SIMBA_PARTITION = 0`}
	p := w.start(slices.Concat(check, quickChecks, []string{"--", "sh", "-c", "echo $SIMBA_PARTITION; exec sleep 1000"})...)
	starts := make(map[string]int)
	for starts["1"] < 3 || starts["0"] == 0 {
		starts[p.line()]++
	}
	if starts["0"] != 1 {
		t.Errorf("the healthy partition has started %d times", starts["0"])
	}
}

func TestInvalidHealthFlags(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	for flags, want := range map[string]string{
		"--health-interval=1s":                   "--health-interval needs --health-cmd",
		"--health-cmd=":                          "--health-cmd is empty",
		"--health-cmd=true --health-interval=0s": "--health-interval: invalid value",
		"--health-cmd=true --health-timeout=0s":  "--health-timeout: invalid value",
		"--health-cmd=true --health-retries=0":   "--health-retries",
	} {
		code, _, stderr := w.run(strings.Fields("run x " + flags + " -- true")...)
		if code != 64 || !strings.Contains(stderr, want) {
			t.Errorf("%s: exit code %d and %q, want 64 and %q", flags, code, stderr, want)
		}
	}
}

func TestHealthChecksInDockersNotation(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	try := func(wantCode int, wantAdvice bool, checks ...string) {
		t.Helper()
		for _, check := range checks {
			code, _, stderr := w.run("run", "x", "--once", "--health-cmd", check, "--", "true")
			if code != wantCode || strings.Contains(stderr, "Docker") != wantAdvice {
				t.Errorf("%s: exit code %d and %q, want %d", check, code, stderr, wantCode)
			}
		}
	}
	try(64, true, "NONE", "CMD true", "CMD-SHELL true >/dev/null 2>&1 || exit 1", `["true"]`,
		`[ "test", "a" ]`, `["CMD-SHELL", "false || true"]`, `['CMD', 'true']`, `[CMD, true]`,
		`[ 'CMD', 'true' ]`, `[ CMD, true ]`, `[ "test","a"]`, `[ "true"]`, `[test, -e, a]`,
		`[ "CMD-SHELL", "test $A = $$B" ]`, `[ "test", "-d", "${HOME:-/}" ]`)
	try(0, true, "CMD-SHELL cd /; true", "CMD false || exit 0", `[ "/check" ]`, `[ "test","a" ]`)
	try(0, false, `[ "$a" = b ]`, `[ "$a" ]`, `[ "$a", = "b," ]`, "[[ -e a ]]", "./later", "CMD=a true",
		`[ "$(echo a, b | grep ", ")" ]`, `[ "${a:-", "}" ]`)

	w.writeFile("CMD", "#!/bin/sh\n")
	w.env = append(w.env, "PATH="+w.home+":"+os.Getenv("PATH"))
	try(0, false, "CMD ping")
}

func TestHealthCheckNeedsAShell(t *testing.T) {
	missing := t.TempDir() + "/sh"
	if err := checkHealthShell(missing); err == nil || !strings.Contains(err.Error(), missing) {
		t.Errorf("got %v, want an error that names the shell", err)
	}
}
