package command

import (
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"github.com/simba-go/simba/cmd/internal/exit"
	"github.com/simba-go/simba/internal/testkit/testprocess"
)

func TestCronGivesNoTerminalToAJobOrItsMail(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.stubSendmail()
	w.writeFile("sendmail", "#!/bin/sh\nif (: </dev/tty); then echo terminal; else echo none; fi >> ~/found\n")
	// timeout has a separate process group, for which the run must wait too.
	w.writeFile("crontab", "MAILTO=ops\n@reboot timeout 100 sh -c 'sleep 0.2; ~/sendmail; echo output' &\n")
	_, tty := testprocess.OpenTerminal(t)
	defer tty.Close()
	cmd := exec.CommandContext(t.Context(), binary, "cron", "--name", "cron", "crontab")
	cmd.Env, cmd.Dir, cmd.Stdin = w.env, w.home, tty
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	w.waitFor("the job and its mail", func() bool { return strings.Count(w.contentOf("found"), "\n") == 2 })
	cmd.Process.Signal(syscall.SIGTERM)
	cmd.Wait()
	expectEqual(t, "the terminals", w.contentOf("found"), "none\nnone\n")
}

func TestCronChecksWhoCanWriteTheFile(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.writeFile("crontab", "@never true\n")
	os.Chmod(w.path("crontab"), 0o666)
	const problem = "crontab: every user can write the file"
	wantParts(t, "the check", w.mustRun("cron", "--check", "crontab"), "warning: "+problem)
	p := w.start("cron", "--name", "cron", "crontab")
	w.waitForLog(p, problem)
	if os.Geteuid() == 0 {
		p.expectExit(exit.BadCrontab)
		return
	}
	w.waitForLog(p, "running the crontab")
	p.signal(syscall.SIGTERM)
	p.expectExit(143)
}
