package command

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/simba-go/simba/cmd/internal/exit"
)

func TestCommandsRefuseToRunWithoutAStore(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.writeFile("crontab", "@reboot touch ~/ran\n")
	for _, env := range [][]string{nil, {storeVar + "="}} {
		w.env = append(env, "HOME="+w.home, "PATH="+os.Getenv("PATH"))
		for _, line := range []string{
			"lock x -- touch ran", "once x --key k -- touch ran", "run x --once --await-store -- touch ran",
			"schedule x --every 1s -- touch ran", "share x --partitions 1 -- touch ran", "cron --name x crontab",
			"status", "jobs", "jobs pause x", "watch x", "doctor", "stepdown x", "free x --yes", "migrate",
			"copy --to sqlite:copy.db", "checkpoint load --name x",
		} {
			code, _, stderr := w.run(strings.Fields(line)...)
			if code != exit.Usage || !strings.HasPrefix(stderr, "simba: no store is set") {
				t.Fatalf("%s: got %d and %q", line, code, stderr)
			}
		}
		w.mustRun("help")
		w.mustRun("cron", "--check", "crontab")
	}
	expectEqual(t, "files in the home folder", len(must(os.ReadDir(w.home))), 1)
}

func TestTheAdvisedStoreHasTheRecordsOfTheUsersFile(t *testing.T) {
	t.Parallel()
	for _, hasRecords := range []bool{false, true} {
		w := newTestEnv(t)
		home := w.path("Ann's home")
		w.env = append(w.env, "HOME="+home, storeVar+"=")
		want := "ran\n"
		if hasRecords {
			folder := home + "/.local/state/simba"
			if err := os.MkdirAll(folder, 0o700); err != nil {
				t.Fatal(err)
			}
			w.mustRun("once", "x", "--key", "k", "--store", "sqlite:"+folder+"/leases.db", "--", "true")
			want = ""
		}
		_, _, stderr := w.run("status")
		_, line, _ := strings.Cut(stderr, "run: ")
		p := w.startCommand(exec.Command("sh", "-ec", line+`; "$0" once x --key k -- echo ran`, binary))
		expectEqual(t, "the output after "+line, p.readRest(), want)
		p.expectExit(0)
	}
}

func TestSimbaWithinAJobNeedsAStore(t *testing.T) {
	t.Parallel()
	for _, mode := range []string{"--failover", "--failover=false"} {
		for _, times := range []string{"@reboot", "@every 1s"} {
			w := newTestEnv(t)
			w.writeFile("crontab", times+" "+binary+" lock x -- true; echo code $?\n")
			p := w.startCron(mode)
			w.waitForLog(p, `text="code `)
			w.waitForLog(p, `text="simba: no store is set`)
			wantParts(t, mode, p.stderr.String(), "code 64", "so it fails", "needs SIMBA_STORE=URL above its line")
		}
	}
}

func TestTheAdvisedFileIsInTheStateFolder(t *testing.T) {
	for _, c := range []struct{ home, state, want string }{
		{"/a", "relative", "'sqlite:/a/.local/state/simba/leases.db'"},
		{"", "/c", "'sqlite:/c/simba/leases.db'"},
		{"", "", "use sqlite:PATH"},
	} {
		t.Setenv("HOME", c.home)
		t.Setenv("XDG_STATE_HOME", c.state)
		wantParts(t, "the error", noStoreError().Error(), c.want)
	}
}
