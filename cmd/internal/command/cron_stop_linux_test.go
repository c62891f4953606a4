package command

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"syscall"
	"testing"
)

// Each of these workers has a separate session, as under su -c. One has no variables and ignores
// SIGTERM, and one has lost its parent.
const workersInSessions = `HOME=~
# simba: name=daemon
@never setsid ~/worker daemon >/dev/null 2>&1 &
# simba: name=other
@never (setsid ~/worker other &); exec ~/worker other-shell
# simba: name=dump
@never setsid ~/worker child & env -i setsid sh -c 'trap "" TERM; ~/worker deaf & wait' & (setsid ~/worker orphan &); wait
`

func TestStopOfACronJobEndsItsOtherSessions(t *testing.T) {
	t.Parallel()
	for _, flags := range []string{"--failover", "--failover --stop-signal USR1", ""} {
		t.Run(flags, func(t *testing.T) {
			t.Parallel()
			w := newTestEnv(t)
			w.writeFile("worker", "#!/bin/sh\necho $$ >~/$1.pid\nwhile [ -e ~/crontab ]; do sleep 0.2; done\n")
			w.writeFile("crontab", workersInSessions)
			defer os.Remove(w.path("crontab"))
			lives := func(worker string) bool {
				w.waitFor("the worker "+worker, func() bool { return strings.HasSuffix(w.contentOf(worker+".pid"), "\n") })
				pid := must(strconv.Atoi(strings.TrimSpace(w.contentOf(worker + ".pid"))))
				stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
				return err == nil && !strings.Contains(string(stat), ") Z ")
			}
			p := w.startCron(strings.Fields(flags + " --grace 300ms")...)
			spared, stopped := []string{"daemon", "other", "other-shell"}, []string{"child", "deaf", "orphan"}
			w.requestRun("cron.daemon")
			w.requestRun("cron.other")
			w.requestRun("cron.dump")
			for _, worker := range append(spared, stopped...) {
				expectEqual(t, worker+" has started", lives(worker), true)
			}
			// Without the pause, the run could be repeated.
			for _, args := range []string{"jobs pause cron.dump", "stepdown cron.dump --now --for 0s"} {
				if code, _, stderr := w.run(strings.Fields(args)...); code != 0 {
					t.Fatalf("%s: exit code %d: %s", args, code, stderr)
				}
			}
			for _, worker := range stopped {
				w.waitFor("the end of "+worker, func() bool { return !lives(worker) })
			}
			for _, worker := range spared {
				expectEqual(t, worker+" lives", lives(worker), true)
			}
			os.Remove(w.path("crontab"))
			p.signal(syscall.SIGTERM)
			p.expectExit(143)
		})
	}
}
