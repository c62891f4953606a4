package command

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/simba-go/simba/internal/testkit/servers"
)

// Each run of work notes its tick and its process. flock fails if two runs of a job overlap.
const (
	storyCrontab = `MAILTO=ops@example.com
PATH=~:/usr/bin:/bin
OUT=~
@every 500ms  work backup | gzip > $OUT/shop-$(date +\%Y).sql.gz
@every 300ms  cd $OUT && work sync >> $OUT/sync.log 2>&1
@every 1s     work remind; env; cat%Please fill in%your hours
`
	storyWork = `#!/bin/sh
exec 9> ~/$1.lock
flock -n 9 || echo $1 >> ~/overlaps
echo $1 $SIMBA_TICK $SIMBA_PID >> ~/runs
echo begin
sleep 0.1
while [ $1 = backup ] && [ -e ~/slow ]; do echo $SIMBA_PID > ~/stuck; sleep 0.05; done
echo end, with the password hunter2
`
)

// TestCronStory runs a crontab in three processes through a kill -9, a restart of PostgreSQL and a
// rolling deployment.
func TestCronStory(t *testing.T) {
	t.Parallel()
	server, err := servers.Postgres()
	servers.Check(t, err)
	t.Cleanup(func() { server.Stop() })
	w := newTestEnv(t)
	w.env = append(w.env, storeVar+"="+strings.Replace(server.URL, "postgres@", "postgres:hunter2@", 1))
	w.run("migrate", "--new")
	w.stubSendmail()
	w.writeFile("crontab", storyCrontab)
	w.writeFile("work", storyWork)
	var logs []fmt.Stringer
	start := func() *process {
		p := w.startCron("--lease", "3s")
		logs = append(logs, p.stderr)
		return p
	}
	stop := func(p *process) {
		p.signal(syscall.SIGTERM)
		p.expectExit(143)
	}
	eachJobRuns := func(when string) {
		before := len(w.contentOf("runs"))
		w.waitFor("a run of each job "+when, func() bool {
			runs := w.contentOf("runs")[before:]
			return strings.Contains(runs, "backup") && strings.Contains(runs, "sync") && strings.Contains(runs, "remind")
		})
	}
	machines := []*process{start(), start(), start()}
	eachJobRuns("at the start")

	w.writeFile("slow", "")
	victim := -1
	w.waitFor("a backup that takes long", func() bool {
		for i, p := range machines {
			if w.contentOf("stuck") == fmt.Sprintln(p.cmd.Process.Pid) {
				victim = i
			}
		}
		return victim >= 0
	})
	machines[victim].signal(syscall.SIGKILL)
	eachJobRuns("after kill -9") // the next backup takes long too, so the record keeps the interrupted one
	_, report, _ := w.run("jobs", "--json")
	wantParts(t, "simba jobs", report, "interrupted")
	os.Remove(w.path("slow"))
	machines[victim] = start()

	server.Kill()
	if err := server.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	eachJobRuns("after the restart of the store")

	for i, old := range machines {
		machines[i] = start()
		stop(old)
	}
	eachJobRuns("after the deployment")
	w.waitFor("three connections for each process", func() bool { return connectionsTo(server) <= 3*len(machines) })
	for _, p := range machines {
		stop(p)
	}

	seen := map[string]bool{}
	for line := range strings.Lines(w.contentOf("runs")) {
		tick := line[:strings.LastIndex(line, " ")]
		if seen[tick] {
			t.Errorf("%s ran twice", tick)
		}
		seen[tick] = true
	}
	if overlaps := w.contentOf("overlaps"); overlaps != "" {
		t.Errorf("runs have overlapped: %q", overlaps)
	}
	if got := newestBackup(w); got != "begin\nend, with the password hunter2\n" {
		t.Errorf("the backup has %q", got)
	}
	mails := w.contentOf("mails")
	wantParts(t, "the mails", mails, "with the password xxxxx\n", "Please fill in\nyour hours\n")
	if shown := mails + fmt.Sprint(logs); strings.Contains(shown, "hunter2") || strings.Contains(shown, storeVar) {
		t.Errorf("the mails or the logs have the store's password or URL:\n%s", shown)
	}
}

func newestBackup(w *testEnv) string {
	names, _ := filepath.Glob(w.path("shop-*.sql.gz"))
	if len(names) == 0 {
		return ""
	}
	r, err := gzip.NewReader(bytes.NewBufferString(w.contentOf(filepath.Base(names[len(names)-1]))))
	if err != nil {
		return err.Error()
	}
	text, err := io.ReadAll(r)
	if err != nil {
		return err.Error()
	}
	return string(text)
}

func connectionsTo(server *servers.Server) int {
	table, _ := os.ReadFile("/proc/net/tcp")
	return strings.Count(string(table), fmt.Sprintf(" 0100007F:%04X 01 ", server.Port()))
}
