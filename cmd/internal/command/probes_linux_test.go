package command

import (
	"net/url"
	"strings"
	"syscall"
	"testing"
)

func (w *testEnv) waitForAnswer(page *url.URL, path string, want int) {
	w.t.Helper()
	w.waitFor("the answer of "+path, func() bool {
		code, _ := fetch(w.t, page.JoinPath(path))
		return code == want
	})
}

func TestOnlyTheLeaderAnswersALoadBalancer(t *testing.T) {
	t.Parallel()
	for _, line := range []string{"run x -- sleep 1000", "schedule x --every 1h -- true", "cron --name cron --failover crontab"} {
		t.Run(line, func(t *testing.T) {
			t.Parallel()
			w := newTestEnv(t)
			w.writeFile("crontab", "@never true\n")
			args := strings.Fields(strings.Replace(line, " ", " --http 0 --log-level info ", 1))
			leader := w.start(args...)
			w.waitForAnswer(leader.pageURL(w), "/leader", 200)
			standby := w.start(args...).pageURL(w)
			w.waitForAnswer(standby, "/leader", 503)
			leader.signal(syscall.SIGTERM)
			w.waitForAnswer(standby, "/leader", 200)
		})
	}
}

func TestCrontabThatStartsDuringAnOutage(t *testing.T) {
	e := newLocalEnv(t)

	w := &testEnv{t: t, home: t.TempDir()}
	var log string
	awaitLine := func(part string) (rest string) {
		w.waitFor(part, func() bool {
			log += e.output() + "\n"
			return strings.Contains(log, part)
		})
		_, rest, _ = strings.Cut(log, part)
		rest, _, _ = strings.Cut(rest, "\n")
		return rest
	}
	w.writeFile("crontab", "@never kept\n@never removed\n")
	e.fail("Connect", errRefused)
	r := e.start("cron --name cron --failover --await-store --http 0 --log-level info", w.path("crontab"))
	page := must(url.Parse(awaitLine(`status page" url=`)))
	w.waitForAnswer(page, "/livez", 200)
	w.waitForAnswer(page, "/readyz", 503)
	w.waitForAnswer(page, "/leader", 503)

	w.writeFile("crontab", "@never kept\n")
	e.fail("", nil)
	wantParts(t, "the start", awaitLine("running the crontab"), "jobs=1")
	w.waitForAnswer(page, "/readyz", 200)
	r.stop()
	r.wait()
	w.waitForAnswer(page, "/livez", 0)
}
