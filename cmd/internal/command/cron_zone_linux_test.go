package command

import (
	"os"
	"strings"
	"testing"
)

func TestCronWarnsOfATZThatCannotBeLoaded(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.env = append(w.env, "TZ=Asia/Beijing")
	w.writeFile("local", "30 3 * * * true\n30 4 * * * false\n")
	w.writeFile("fixed", "CRON_TZ=UTC\n30 3 * * * true\n")
	for args, want := range map[string]int{"local": 1, "local --json": 1, "local --tz UTC": 0, "fixed": 0} {
		out := w.mustRun(strings.Fields("cron --check " + args)...)
		if strings.Count(out, "Asia/Beijing") != want {
			t.Errorf("%s: want %d warnings in %s", args, want, out)
		}
	}
	w.waitForLog(w.start("cron", "--name", "cron", "local"), "Asia/Beijing")
	w.waitForLog(w.start("cron", "--name", "cron", "local", "--name", "other", "--failover"), "Asia/Beijing")
}

func TestCronFindsAMountedZone(t *testing.T) {
	t.Parallel()
	host, err := os.ReadFile("/usr/share/zoneinfo/Asia/Shanghai")
	if err != nil {
		t.Skip(err)
	}
	w := newTestEnv(t)
	// In a Debian image, a mount on /etc/localtime follows the link, and replaces this file.
	file := w.path("zoneinfo/Etc/UTC")
	if err := os.MkdirAll(w.path("zoneinfo/Etc"), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(file, host, 0o644); err != nil {
		t.Fatal(err)
	}
	w.env = append(w.env, "ZONEINFO="+w.path("zoneinfo"), "TZ="+file)
	w.writeFile("crontab", "30 3 * * * true\n")
	wantParts(t, "the jobs", w.mustRun("cron", "--check", "--json", "crontab"), `"Asia/Shanghai"`)
}

func TestCronWarnsOfADateInADifferentZone(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.env = append(w.env, "TZ=UTC")
	w.writeFile("crontab", "@never date +\\%F\n")
	const warning = "write CRON_TZ=Asia/Tokyo and TZ=Asia/Tokyo"
	flags := []string{"--tz", "Asia/Tokyo"}
	wantParts(t, "--check", w.mustRun(append([]string{"cron", "--check", "crontab"}, flags...)...), warning)
	w.waitForLog(w.startCron(flags...), warning)
}

func TestCronPassesItsZoneOn(t *testing.T) {
	t.Parallel()
	for _, flags := range []string{"", "--failover"} {
		w := newTestEnv(t)
		w.env = append(w.env, "TZ=Asia/Tokyo")
		w.writeFile("crontab", "@every 1s echo $TZ >"+w.path("own")+"\nTZ=Europe/Berlin\n@every 1s echo $TZ >"+w.path("file")+"\n")
		p := w.startCron(strings.Fields(flags)...)
		for name, want := range map[string]string{"own": "Asia/Tokyo\n", "file": "Europe/Berlin\n"} {
			var got []byte
			w.waitFor("the job", func() bool {
				got, _ = os.ReadFile(w.path(name))
				return len(got) > 0
			})
			if string(got) != want {
				t.Errorf("%q: a job has TZ=%q, want %q", flags, got, want)
			}
		}
		if log := p.stderr.String(); strings.Contains(log, "--keep-env") {
			t.Errorf("%q: simba warns of a variable that the jobs get: %s", flags, log)
		}
	}
}
