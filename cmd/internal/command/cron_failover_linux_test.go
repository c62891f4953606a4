package command

import (
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"github.com/simba-go/simba/internal/testkit/testtier"
)

func TestFailoverWorkerOutlivesItsRunAndSimba(t *testing.T) {
	testtier.Long(t)
	t.Parallel()
	w := newTestEnv(t)
	w.writeFile("worker", "#!/bin/sh\nwhile [ -e ~/crontab -a ! -e ~/go ]; do sleep 0.1; done\n"+
		"seq 100000 && echo yes > ~/alive\n")
	w.writeFile("crontab", "# simba: name=spawn\n@never ~/worker &\n")
	p := w.startCron("--failover")
	w.requestRun("cron.spawn")
	w.waitForLog(p, "the job has succeeded")
	p.signal(syscall.SIGTERM)
	p.expectExit(143)
	w.writeFile("go", "")
	w.waitFor("the worker's output", func() bool { return w.contentOf("alive") != "" })
}

func TestFailoverReportsAndMoves(t *testing.T) {
	testtier.Long(t)
	t.Parallel()
	w := newTestEnv(t)
	w.stubSendmail()
	w.writeFile("crontab", "MAILTO=ops\n# simba: name=hang run-timeout=100ms\n@never sleep 600\n"+
		"# simba: name=retry exclusive attempts=2 backoff=10ms\n@never echo $SIMBA_ATTEMPT >> ~/attempts; false\n")
	a := w.startCron("--failover")
	w.waitForLog(a, "this process is active")
	b := w.startCron("--failover")
	w.requestRun("cron.hang")
	w.requestRun("cron.retry")
	w.waitForLog(a, "given up")
	w.mustRun("stepdown", "cron")
	w.waitForLog(b, "this process is active")
	a.signal(syscall.SIGTERM)
	a.expectExit(143)
	wantParts(t, "the mail", w.contentOf("mails"), "took longer than 100ms", "given up after attempt 2")
	if got := w.contentOf("attempts"); got != "1\n2\n" {
		t.Errorf("got the attempts %q, want two", got)
	}
	w.mustRun("stepdown", "cron.hang")
	w.waitForLog(b, "no longer active")
}

func TestFailoverLeavesItsRuns(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.stubSendmail()
	w.writeFile("worker", "#!/bin/sh\necho ready\nwhile [ -e ~/crontab -a ! -e ~/go ]; do sleep 0.1; done\n"+
		"seq 100000 && echo yes > ~/alive\n")
	w.writeFile("crontab", "MAILTO=ops\n# simba: name=worker\n@never ~/worker\n")
	w.start("cron", "--name", "cron", "crontab", "--leave-runs").expectExit(64)
	p := w.startCron("--failover", "--leave-runs", "--drain", "10ms")
	w.requestRun("cron.worker")
	w.waitForLog(p, "text=ready")
	p.signal(syscall.SIGTERM)
	p.expectExit(143)
	wantParts(t, "the mail", w.contentOf("mails"), "left it running", "\nready\n")
	wantParts(t, "the list", w.mustRun("jobs"), "its result is unknown")
	w.writeFile("go", "")
	w.waitFor("the worker's output", func() bool { return w.contentOf("alive") != "" })
}

func TestFailoverMailsARefusedEdit(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.stubSendmail()
	w.writeFile("crontab", "@never a\nMAILTO=ops\n@never b\n@never c\n")
	p := w.startCron("--failover")
	w.writeFile("crontab", "MAILTO=other\n0 24 * * * a\n")
	w.waitFor("the mail", func() bool { return w.contentOf("mails") != "" })
	p.signal(syscall.SIGTERM)
	p.expectExit(143)
	wantParts(t, "the mail", w.contentOf("mails"), "To: ops\n", "crontab was not reloaded\n", "crontab:2: ")
	expectEqual(t, "the mails", strings.Count(w.contentOf("mails"), "Subject:"), 1)
}

func TestFailoverOutlastsABlockedLog(t *testing.T) {
	testtier.Long(t)
	t.Parallel()
	for _, flags := range []string{"--log-format text", "--log-format json --passthrough-logs"} {
		t.Run(flags, func(t *testing.T) {
			t.Parallel()
			w := newTestEnv(t)
			w.writeFile("crontab", `@every 1s seq -f '\%1000g' 1000; echo >> ~/runs`+"\n")
			script := `mkfifo log && exec "$0" cron --name cron crontab --failover ` + flags + ` 2<>log >&2`
			p := w.startCommand(exec.Command("sh", "-c", script, binary))
			w.waitFor("five runs", func() bool { return len(w.contentOf("runs")) >= 5 })
			p.signal(syscall.SIGTERM)
			p.expectExit(143)
		})
	}
}
