package command

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/simba-go/simba/internal/testkit/testtier"
)

// stopScripts start one worker of each kind. The line that is stopped runs backup.
var stopScripts = map[string]string{
	"worker": `echo $$ >$1.pid; while [ -e crontab ]; do sleep 0.2; done`,
	"deaf":   `trap "" TERM; . ./worker`,
	"await":  `until [ -s $1 ] || [ ! -e crontab ]; do sleep 0.05; done`,
	// Like su -c, which needs root, this begins a session and waits. It forwards no signal.
	"su": `env -i setsid sh -c "$2" & wait`,
	// Like tmux, this daemon starts work for a different line.
	"server": `./await request; ./worker shared & wait`,
	"other":  `(setsid ./worker $1-daemon &); ./su -c "./worker $1-su" & exec ./worker $1`,
	// The cleanup outlasts the grace, and is still the parent of one service then, as pg_ctl can be.
	"backup": `cleanup() {
	trap "" TERM USR1
	(setsid ./worker restarted &)
	setsid ./worker restarting &
	./su -c './worker late-su; :' &
	./worker late-child
}
trap cleanup TERM USR1
(setsid ./worker daemon &)
(setsid ./server &)
(nohup ./worker nohup &)
./worker child &
setsid ./worker session &
./su -c '(./worker su-orphan &); ./deaf su; :' &
wait`,
}

// The other lines have a long drain, so that no cause stops them.
const stopCrontab = `HOME=~
# simba: name=ended
@never setsid ./worker ended-daemon &
# simba: name=earlier
@never exec ./other earlier
# simba: name=later
@never echo >request; exec ./other later
# simba: name=backup drain=1ms %s
@never exec ./backup
`

// The workers of stopScripts.
var (
	attachedWorkers = []string{"child", "nohup", "session", "su", "su-orphan"}
	detachedWorkers = []string{"daemon", "shared"}
	cleanupWorkers  = []string{"late-child", "late-su"}
	cleanupServices = []string{"restarted", "restarting"}
	earlierWorkers  = []string{"ended-daemon", "earlier", "earlier-daemon", "earlier-su"}
	laterWorkers    = []string{"later", "later-daemon", "later-su"}
)

type stopCase struct {
	cause, flags, options string
	isGuarded             bool // the stop also ends the run's daemons
}

func TestWhatTheStopOfACronJobEnds(t *testing.T) {
	t.Parallel()
	for _, c := range []stopCase{
		{cause: "time limit", flags: "--failover", options: "run-timeout=8s"},
		{cause: "step-down", flags: "--failover"},
		{cause: "drain", flags: "--failover"},
		{cause: "step-down", flags: "--failover --stop-signal USR1"},
		{cause: "drain", flags: "--failover", options: "exclusive", isGuarded: true},
		{cause: "step-down", isGuarded: true},
	} {
		t.Run(strings.TrimSpace(c.cause+" "+c.flags+" "+c.options), func(t *testing.T) {
			if c.cause != "step-down" {
				testtier.Long(t)
			}
			t.Parallel()
			c.check(t)
		})
	}
}

func (c stopCase) check(t *testing.T) {
	w := newTestEnv(t)
	w.writeScripts(stopScripts)
	w.writeFile("crontab", fmt.Sprintf(stopCrontab, c.options))
	defer os.Remove(w.path("crontab"))
	p := w.startCron(strings.Fields(c.flags + " --grace 2s")...)
	w.requestRun("cron.ended")
	w.requestRun("cron.earlier")
	w.expectWorkers(earlierWorkers)
	w.requestRun("cron.backup")
	w.expectWorkers(attachedWorkers)
	w.requestRun("cron.later")
	w.expectWorkers(slices.Concat(laterWorkers, detachedWorkers))

	switch c.cause {
	case "step-down":
		// Without the pause, the run could be repeated.
		for _, args := range []string{"jobs pause cron.backup", "stepdown cron.backup --now --for 0s"} {
			if code, _, stderr := w.run(strings.Fields(args)...); code != 0 {
				t.Fatalf("%s: exit code %d: %s", args, code, stderr)
			}
		}
	case "drain":
		p.signal(syscall.SIGTERM)
	}
	stopped := slices.Concat(attachedWorkers, cleanupWorkers)
	spared := slices.Concat(earlierWorkers, laterWorkers)
	if c.isGuarded {
		stopped = slices.Concat(stopped, detachedWorkers, cleanupServices)
	} else {
		spared = slices.Concat(spared, detachedWorkers, cleanupServices)
	}
	for _, name := range stopped {
		w.waitFor("the end of "+name, func() bool { return !w.workerLives(name) })
	}
	w.expectWorkers(spared)
	w.waitForLog(p, "SIGKILL")
	w.expectWorkers(spared) // the stop is over
	warning := regexp.MustCompile(`.*SIGKILL.*`).FindString(p.stderr.String())
	wantParts(t, "the warning", warning, "WARN", "name=cron.backup", `programs="backup, deaf, `)

	os.Remove(w.path("crontab"))
	if c.cause != "drain" {
		p.signal(syscall.SIGTERM)
	}
	p.expectExit(143)
}

// workerLives waits until a worker has started, and reports whether it still runs.
func (w *testEnv) workerLives(name string) bool {
	w.t.Helper()
	w.waitForContent(name+".pid", "\n")
	pid := must(strconv.Atoi(strings.TrimSpace(w.contentOf(name + ".pid"))))
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	return err == nil && !strings.Contains(string(stat), ") Z ")
}

func (w *testEnv) expectWorkers(names []string) {
	w.t.Helper()
	for _, name := range names {
		expectEqual(w.t, name+" lives", w.workerLives(name), true)
	}
}

// A stop neither waits for a restarted service, nor warns of a SIGKILL that it has not sent.
func TestStopOfACronJobEndsWithItsCleanup(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.writeScripts(stopScripts)
	w.writeFile("crontab", `HOME=~
# simba: name=backup
@never trap './su -c "./worker service & sleep 0.3"' TERM; ./worker child & wait
`)
	defer os.Remove(w.path("crontab"))
	p := w.startCron("--failover", "--grace=1h", "--drain=1ms")
	w.requestRun("cron.backup")
	w.expectWorkers([]string{"child"})
	p.signal(syscall.SIGTERM)
	p.expectExit(143)
	w.expectWorkers([]string{"service"})
	expectEqual(t, "the log has SIGKILL", strings.Contains(p.stderr.String(), "SIGKILL"), false)
}
