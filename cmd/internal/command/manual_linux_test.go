package command

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"
)

// localize moves the store and the /usr/local/bin of a crontab or unit into the test's folder, which
// gets simba and the given programs.
func (w *testEnv) localize(block, script string, programs ...string) string {
	w.t.Helper()
	err := os.Symlink(binary, w.path("simba"))
	for _, name := range programs {
		if err == nil { // a process that is being forked would keep the file busy, if this one wrote it
			err = exec.Command("sh", "-c", `printf '#!/bin/sh\n%s\n' "$1" >"$0"; chmod +x "$0"`, w.path(name), script).Run()
		}
	}
	if err != nil {
		w.t.Fatal(err)
	}
	block = regexp.MustCompile(`SIMBA_STORE=\S+`).ReplaceAllLiteralString(block, "SIMBA_STORE=sqlite:"+w.path("leases.db"))
	return strings.ReplaceAll(block, "/usr/local/bin", w.home)
}

func TestCrontabOfTheManual(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.env = []string{"PATH=/usr/bin:/bin", "HOME=" + w.home} // as cron sets it
	var commands []string
	crontab := recipePart(t, deploymentPage, "(?s)```crontab\n(.*?)```")
	for line := range strings.Lines(w.localize(crontab, `basename "$0"`, "backup", "sync-all")) {
		if fields := strings.Fields(line); len(fields) == 1 {
			w.env = append(w.env, fields[0])
		} else if !strings.HasPrefix(line, "#") {
			command, _, _ := strings.Cut(strings.Join(fields[5:], " "), "%") // cron passes the rest as input
			commands = append(commands, command)
		}
	}
	mails := func() string {
		var all string
		for _, command := range append(commands, "zcat backup.gz") {
			p := w.startCommand(exec.Command("/bin/sh", "-c", command))
			all += p.readRest()
			p.expectExit(0)
			all += p.stderr.String()
		}
		return all
	}
	expectEqual(t, "the first machine", mails(), "sync-all\nbackup\n")
	w.start("lock", "sync", "--", "sh", "-c", exitsOnInput).beginToken()
	expectEqual(t, "a machine that skips both jobs, and keeps the backup", mails(), "backup\n")
}

func TestUnitOfTheManual(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	text := w.localize(recipePart(t, serviceUnit, "(?s)(.*)"), exitsOnTerm, "mailer")
	unit, section := map[string]string{}, ""
	for line := range strings.Lines(text) {
		if key, value, ok := strings.Cut(strings.TrimSpace(line), "="); ok {
			unit[section+key] = value
		} else if strings.HasPrefix(line, "[") {
			section = key
		}
	}
	for key, want := range map[string]string{
		"[Install]WantedBy": "multi-user.target", "[Unit]StartLimitIntervalSec": "0", "[Service]Restart": "always", "[Service]KillMode": "mixed",
	} {
		if unit[key] != want {
			t.Errorf("%s is %q, want %q", key, unit[key], want)
		}
	}
	start := strings.NewReplacer("%p", "mailer", "%i", "1").Replace(unit["[Service]ExecStart"])
	grace, _ := time.ParseDuration(regexp.MustCompile(`--grace (\S+)`).FindStringSubmatch(start)[1])
	if limit, _ := time.ParseDuration(unit["[Service]TimeoutStopSec"] + "s"); limit <= grace {
		t.Errorf("systemd kills simba after %v, within the grace period of %v", limit, grace)
	}
	w.env = []string{unit["[Service]Environment"], "PATH=/usr/bin:/bin"}
	args := strings.Fields(start)
	p := w.startCommand(exec.Command(args[0], args[1:]...))
	p.beginToken()
	p.signal(syscall.SIGTERM)
	p.expectLine("asked")
	if p.expectExit(3); p.stderr.String() != "" {
		t.Errorf("stderr: %s", p.stderr)
	}
	t.Run("systemd-analyze", func(t *testing.T) {
		if _, err := exec.LookPath("systemd-analyze"); err != nil {
			t.Skip(err)
		}
		file := filepath.Join(t.TempDir(), "mailer@1.service")
		if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
		if out, err := exec.Command("systemd-analyze", "verify", file).CombinedOutput(); err != nil || strings.Contains(string(out), "mailer") {
			t.Errorf("%v: %s", err, out)
		}
	})
}
