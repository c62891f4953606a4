package command

import (
	"encoding/json"
	"strings"
	"syscall"
	"testing"
)

func TestCronWithJSONLogs(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.writeFile("crontab", "TZ=UTC\n"+`@reboot echo '{"to": "out"}'; echo '{"to": "err"}' >&2`+"\n")
	p := w.startCron("--passthrough-logs", "--log-format", "json")
	p.expectLine(`{"to": "out"}`)
	w.waitForLog(p, "has succeeded")
	p.signal(syscall.SIGTERM)
	p.expectExit(143)
	log := p.stderr.String()
	w.writeFile("broken", "a\nb\n")
	for _, file := range []string{"broken", "missing"} {
		_, _, stderr := w.run("cron", "--name", "cron", file, "--log-format", "json")
		log += "\n" + stderr
	}
	wantParts(t, "the log", log, "\n"+`{"to": "err"}`+"\n", `"level":"WARN"`, "broken:2", "cannot read missing")
	for line := range strings.Lines(log) {
		if !json.Valid([]byte(line)) {
			t.Errorf("%q is not JSON", line)
		}
	}
}

func TestJobsShowsTheLineOfACrontab(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.writeFile("crontab", "\n@never upload hunter2\n")
	p := w.startCron()
	var out string
	w.waitFor("the line", func() bool {
		out = w.mustRun("jobs")
		return strings.Contains(out, "/crontab:2\n")
	})
	out += w.mustRun("jobs", "--json")
	wantParts(t, "the list", out, "SOURCE\n", `"source"`)
	expectEqual(t, "the list has the password", strings.Contains(out, "hunter2"), false)
	p.signal(syscall.SIGTERM)
	p.expectExit(143)
}
