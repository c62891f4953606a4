package command

import (
	"strings"
	"syscall"
	"testing"

	"github.com/simba-go/simba/cmd/internal/exit"
)

func TestCronNeedsAName(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.writeFile("crontab", "@never true\n")
	for _, flags := range []string{"", "--failover", "--name="} {
		code, _, stderr := w.run(strings.Fields("cron crontab --store sqlite:crontab/x " + flags)...)
		expectEqual(t, "the exit code with "+flags, code, exit.Usage)
		wantParts(t, flags, stderr, "--name is missing", "--name cron")
	}
	w.mustRun("cron", "--check", "crontab")
}

func TestTheNameCronKeepsTheJobsOfACrontabWithoutAName(t *testing.T) {
	t.Parallel()
	const job = "cron.dump-db-63868095" // as v0.16 names it without --name
	for _, mode := range []string{"--failover", "--failover=false"} {
		w := newTestEnv(t)
		w.writeFile("crontab", "RAILS_ENV=production\n@never dump-db\n")
		w.store() // creates the file
		if code, _, stderr := w.run("jobs", "pause", job); code != 0 {
			t.Fatal(stderr)
		}
		p := w.start("cron", "--name", "cron", mode, "crontab")
		var list string
		w.waitFor("the line", func() bool {
			_, list, _ = w.run("jobs")
			return strings.Contains(list, "/crontab:2")
		})
		wantParts(t, "the list", list, job, "paused")
		expectEqual(t, "jobs in "+list, strings.Count(list, "@never"), 1)
		p.signal(syscall.SIGTERM)
		p.expectExit(143)
	}
}
