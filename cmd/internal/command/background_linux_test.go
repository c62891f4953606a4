package command

import (
	"os"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/simba-go/simba/internal/testkit/testtier"
)

// startsWorker exits after it has started a worker, which ends when the file pid is removed.
const startsWorker = `$1 sh -c 'echo $$ >pid; while [ -e pid ]; do sleep 0.1; done; echo yes >finished' >/dev/null 2>&1 &
until [ -s pid ]; do sleep 0.02; done`

func TestARunWaitsForItsBackgroundProcesses(t *testing.T) {
	testtier.Long(t)
	t.Parallel()
	for line, lease := range map[string]string{
		"once x --key k -- sh script env":                  "",
		"lock x -- sh script timeout_600":                  "x",
		"schedule x --rate 24h -- sh script timeout_600":   "x",
		"cron --name shop crontab":                         "shop.x",
		"cron --name shop crontab --failover --grace 10ms": "shop.x",
	} {
		t.Run(line, func(t *testing.T) {
			t.Parallel()
			w := newTestEnv(t)
			w.writeFile("script", startsWorker)
			w.writeFile("crontab", "HOME="+w.home+"\n# simba: name=x exclusive\n@every 1s sh script env\n")
			args := strings.Fields(line)
			args[len(args)-1] = strings.ReplaceAll(args[len(args)-1], "_", " ")
			p := w.start(args...)
			w.waitForLog(p, "waits for its background processes")
			_, pids, _ := strings.Cut(p.stderr.String(), " pids=")
			wantParts(t, "the process ids", pids, strings.TrimSpace(w.contentOf("pid")))
			if lease != "" {
				wantParts(t, "the log", p.stderr.String(), "name="+lease+" programs=")
			}
			os.Remove(w.path("pid"))
			w.waitFor("the end of the work", func() bool { return w.contentOf("finished") != "" })
			if args[0] == "once" || args[0] == "lock" {
				p.expectExit(0)
			}
		})
	}
}

func TestAKeyStaysOpenIfItsBackgroundWorkIsStopped(t *testing.T) {
	testtier.Long(t)
	t.Parallel()
	w := newTestEnv(t)
	w.writeFile("script", startsWorker)
	p := w.start("once", "x", "--key", "k", "--drain", "0s", "--", "sh", "script", "env")
	w.waitForLog(p, "waits for its background processes")
	p.signal(syscall.SIGTERM)
	p.expectExit(143)
	expectEqual(t, "the next call", w.mustRun("once", "x", "--key", "k", "--", "echo", "ran"), "ran\n")
}

func TestAServiceLeavesNoProcessInADifferentGroup(t *testing.T) {
	t.Parallel()
	for _, line := range []string{"run x", "share x --partitions 1"} {
		w := newTestEnv(t)
		w.writeFile("script", startsWorker)
		p := w.start(append(strings.Fields(line), "--grace", "100ms", "--", "sh", "script", "timeout 600")...)
		w.waitForLog(p, "processes=")
		wantParts(t, line, p.stderr.String(), "simba has stopped them")
		pid := must(strconv.Atoi(strings.TrimSpace(w.contentOf("pid"))))
		w.waitFor("the end of the worker", func() bool { return syscall.Kill(pid, 0) != nil })
	}
}
