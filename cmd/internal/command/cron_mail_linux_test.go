package command

import (
	"strings"
	"syscall"
	"testing"

	"github.com/simba-go/simba/internal/testkit/testtier"
)

func (w *testEnv) waitForMail(part string) {
	w.t.Helper()
	w.waitFor(part+" in a mail", func() bool { return strings.Contains(w.contentOf("mails"), part) })
}

func TestCronMailsWhatItStopsOrGivesUp(t *testing.T) {
	testtier.Long(t)
	t.Parallel()
	w := newTestEnv(t)
	w.stubSendmail()
	w.writeFile("crontab", `MAILTO=ops
# simba: name=silent
@every 1s exit 1
# simba: run-timeout=100ms
@every 1s PASSWORD=hunter2 sleep 1000
# simba: attempts=2 backoff=10ms
@every 1s exit 2
HOME=/no/folder
@every 1s true
`)
	p := w.startCron()
	for _, part := range []string{"longer than 100ms", "given up after attempt 2", `HOME="/no/folder"`} {
		w.waitForMail(part)
	}
	w.waitForLog(p, "exit code 1")
	p.signal(syscall.SIGTERM)
	p.expectExit(143)
	if mails := w.contentOf("mails"); strings.Contains(mails, "cron.silent") || strings.Contains(mails, "hunter2") {
		t.Errorf("the mails have a password, or a failure without output:\n%s", mails)
	}
}

func TestCronMailsARunWhoseProcessHasDied(t *testing.T) {
	testtier.Long(t)
	t.Parallel()
	w := newTestEnv(t)
	w.stubSendmail()
	w.writeFile("crontab", "MAILTO=ops\n# simba: name=x\n@never echo begun; sleep 1000\n")
	p := w.startCron()
	w.requestRun("cron.x")
	w.waitForLog(p, "text=begun")
	p.signal(syscall.SIGKILL)
	p.wait()
	p = w.startCron()
	w.waitForMail("was interrupted")
	p.signal(syscall.SIGTERM)
	p.expectExit(143)
}

func TestCronMailsADroppedRun(t *testing.T) {
	testtier.Long(t)
	t.Parallel()
	w := newTestEnv(t)
	w.stubSendmail()
	w.writeFile("crontab", "MAILTO=ops\n# simba: start-within=1s\n@every 3s sleep 4.2\n")
	p := w.startCron()
	w.waitForMail("a run was dropped")
	p.signal(syscall.SIGTERM)
	p.expectExit(143)
}
