package command

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/user"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/simba-go/simba/cmd/internal/exit"
)

// writeFile writes an executable file into the home folder, for which ~ stands in its text.
func (w *testEnv) writeFile(name, text string) {
	w.t.Helper()
	syscall.ForkLock.RLock() // a process that is being forked would keep the file busy
	defer syscall.ForkLock.RUnlock()
	if err := os.WriteFile(w.path(name), []byte(strings.ReplaceAll(text, "~", w.home)), 0o755); err != nil {
		w.t.Fatal(err)
	}
}

// contentOf returns the text of a file in the home folder, or "" if it does not exist.
func (w *testEnv) contentOf(name string) string {
	text, _ := os.ReadFile(w.path(name))
	return string(text)
}

func (w *testEnv) waitForLog(p *process, part string) {
	w.t.Helper()
	w.waitFor(part+" in the log", func() bool { return strings.Contains(p.stderr.String(), part) })
}

// stubSendmail installs a sendmail that appends its arguments and each mail to the file mails.
func (w *testEnv) stubSendmail() {
	w.writeFile("sendmail", "#!/bin/sh\nmail=$(echo \"sendmail $*\"; cat; env)\necho \"$mail\" >> ~/mails\n")
	w.env = append(w.env, "PATH="+w.home+":"+os.Getenv("PATH"))
}

// startCron starts simba cron, and waits until it has read the file crontab.
func (w *testEnv) startCron(flags ...string) *process {
	w.t.Helper()
	p := w.start(append([]string{"cron", "crontab", "--name", "cron", "--renew-interval", "300ms"}, flags...)...)
	w.waitForLog(p, "running the crontab")
	return p
}

// requestRun asks for a run of a job, as soon as the store knows it.
func (w *testEnv) requestRun(name string) {
	w.t.Helper()
	w.waitFor("a request for "+name, func() bool {
		code, _, stderr := w.run("jobs", "run", name)
		// A quick run may fail before the command has seen that its request was accepted.
		return code == 0 || strings.Contains(stderr, `the requested run of "`+name+`" has failed`)
	})
}

func wantParts(t *testing.T, what, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Errorf("%s lacks %q:\n%s", what, part, text)
		}
	}
}

func TestCronCheck(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.writeFile("crontab", "# simba: name=backup attempts=2\n30 2 * * * dump%yes\n")
	var got struct {
		Jobs []struct {
			Line                       int
			Name, Next, Command, Input string
			Options                    map[string]string
		}
	}
	out := w.mustRun("cron", "--check", "--json", "--name", "shop", "--tz", "Asia/Tokyo", "crontab")
	if err := json.Unmarshal([]byte(out), &got); err != nil || len(got.Jobs) != 1 {
		t.Fatal(out, err)
	}
	j := got.Jobs[0]
	const want = "2 shop.backup T02:30:00+09:00 dump yes\n 2\n"
	if got := fmt.Sprintln(j.Line, j.Name, j.Next[10:], j.Command, j.Input, j.Options["attempts"]); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	w.writeFile("broken", "@daily a\n61 * * * * b\nexport A=b\n")
	for args, want := range map[string]string{
		"broken":                         "65 broken:2: times: ",
		"--check broken":                 "\nbroken:3: a crontab has no export",
		"missing":                        "66 simba: cannot read missing: no such file",
		".":                              "66 simba: . is a folder",
		"--check /dev/zero":              "65 /dev/zero: the file is larger than 1 MiB",
		"crontab --json":                 "64 simba: --json applies to --check only",
		"crontab --tz Mars":              "64 simba: --tz: unknown time zone",
		"crontab --name a:b":             "64 simba: --name: invalid name",
		"crontab --keep-env SIMBA_STORE": "64 simba: --keep-env: the jobs do not get SIMBA_STORE",
	} {
		code, _, stderr := w.run(append([]string{"cron", "--name", "shop"}, strings.Fields(args)...)...)
		wantParts(t, args, fmt.Sprint(code, " ", stderr), want)
	}
	if w.contentOf("leases.db") != "" {
		t.Error("the store was opened")
	}
}

func TestCronRunsALine(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.stubSendmail()
	w.writeFile("crontab", `HOME=~
MAILTO=a@example.com, b@example.com
GREETING = "hello "
@reboot echo started >> boots; exec sleep 1000
# simba: name=quiet
@never true
# simba: name=x
@never echo "$GREETING$(pwd) 5\% [$SIMBA_STORE] $SIMBA_NAME"; cat; (sleep 0.2; echo disk full >&2) & exit 3%in%put
`)
	p := w.startCron("--id", "web1")
	w.requestRun("cron.quiet")
	w.waitForLog(p, "has succeeded")
	w.requestRun("cron.x")
	w.waitFor("the record of the failure", func() bool {
		_, out, _ := w.run("jobs", "cron.x", "--json")
		return strings.Contains(out, "exit code 3: disk full")
	})
	p.signal(syscall.SIGHUP)
	w.waitForLog(p, "the crontab was reloaded")
	w.waitFor("the @reboot line", func() bool { return w.contentOf("boots") != "" })
	p.signal(syscall.SIGTERM)
	p.expectExit(143)

	greeting := "hello " + w.home + " 5% [] cron.x"
	wantParts(t, "the log", p.stderr.String(),
		fmt.Sprintf("name=cron.x stream=stdout text=%q", greeting), `name=cron.x stream=stderr text="disk full"`)
	mails := w.contentOf("mails")
	wantParts(t, "the mail", mails, "sendmail -i a@example.com b@example.com\n", "\nTo: a@example.com, b@example.com\n",
		"\nSubject: Cron <", "\nX-Simba-Job: cron.x\n\n", greeting+"\nin\nput\n", "disk full\n")
	if strings.Count(mails, "\nSubject: ") != 1 || w.contentOf("boots") != "started\n" {
		t.Errorf("want one mail and one run of @reboot, got %q and:\n%s", w.contentOf("boots"), mails)
	}
}

func TestCronRunsALineAsItsUser(t *testing.T) {
	t.Parallel()
	nobody, err := user.Lookup("nobody")
	if err != nil {
		t.Skip(err)
	}
	w := newTestEnv(t)
	if os.Geteuid() != 0 {
		w.writeFile("crontab", "HOME=/\n@every 100ms root true\n")
		p := w.start("cron", "--name", "cron", "--system", "crontab")
		p.expectExit(exit.BadCrontab)
		wantParts(t, "the error", p.stderr.String(), "crontab:2: only root can run a job as the user root")
		return
	}
	w.writeFile("crontab", "HOME=/\n@every 100ms nobody echo $LOGNAME $(id -u) $(id -G)\n")
	p := w.start("cron", "--name", "cron", "--system", "crontab")
	w.waitForLog(p, fmt.Sprintf(`text="nobody %s %s"`, nobody.Uid, nobody.Gid))
	p.signal(syscall.SIGTERM)
	p.expectExit(143)
}

// The job ends right after the signal to simba, and still counts as done.
func TestCronLetsARunFinish(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.writeFile("crontab", "HOME=~\n# simba: name=x\n@never echo begun; until [ -e go ]; do sleep 0.01; done\n")
	p := w.startCron()
	w.requestRun("cron.x")
	w.waitForLog(p, "text=begun")
	p.signal(syscall.SIGTERM)
	w.waitForLog(p, "stopping after the current runs")
	w.writeFile("go", "")
	p.expectExit(143)
	_, out, _ := w.run("jobs", "cron.x", "--json")
	if !strings.Contains(out, "last_success") || strings.Contains(out+p.stderr.String(), "WARN") {
		t.Errorf("want a success without a warning, got:\n%s\n%s", out, p.stderr)
	}
}

// systemd's default KillMode signals all processes. The job's exit code then proves nothing.
func TestCronRepeatsARunThatASignalToAllHasEnded(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.writeFile("job", "#!/bin/sh\ntrap 'exit 0' TERM\necho $PPID >> guards\nwhile :; do sleep 0.01; done\n")
	w.writeFile("crontab", "HOME=~\n# simba: name=x attempts=2 backoff=1h\n@every 100ms exec ./job\n")
	for attempt := 1; attempt <= 2; attempt++ {
		p := w.startCron()
		var guards []string
		w.waitFor("an attempt", func() bool {
			guards = strings.Fields(w.contentOf("guards"))
			return len(guards) == attempt
		})
		var guard int
		fmt.Sscan(guards[attempt-1], &guard)
		p.signal(syscall.SIGTERM)
		syscall.Kill(-guard, syscall.SIGTERM)
		p.expectExit(143)
		wantParts(t, "the log", p.stderr.String(), fmt.Sprint("attempt=", attempt))
		if _, err := os.Stat(filepath.Join("/proc", guards[attempt-1])); err == nil {
			t.Error("the guard has outlived simba")
		}
	}
}

func TestCronPageShowsWhereAJobHasHung(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.writeFile("crontab", "# simba: name=x\n@every 100ms echo waiting for the disk >&2; sleep 1000\n")
	p := w.startCron("--run-timeout", "200ms", "--http", "127.0.0.1:0", "--log-level", "info")
	url := regexp.MustCompile(`url=(\S+)`).FindStringSubmatch(p.stderr.String())[1]
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	w.waitFor("the failure on the page", func() bool {
		answer, err := client.Get(url)
		if err != nil {
			t.Fatal(err)
		}
		defer answer.Body.Close()
		page, _ := io.ReadAll(answer.Body)
		return regexp.MustCompile(`(?s)cron\.x.*longer than 200ms.*waiting for the disk`).Match(page)
	})
	p.signal(syscall.SIGTERM)
	p.expectExit(143)
}
