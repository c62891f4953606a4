package command

import (
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"github.com/simba-go/simba/internal/testkit/testtier"
)

// fillLog creates the pipe log, which is full until the end of the test.
func (w *testEnv) fillLog() {
	if err := syscall.Mkfifo(w.path("log"), 0o600); err != nil {
		w.t.Fatal(err)
	}
	pipe := must(syscall.Open(w.path("log"), os.O_RDWR|syscall.O_NONBLOCK|syscall.O_CLOEXEC, 0))
	w.t.Cleanup(func() { syscall.Close(pipe) })
	for page := make([]byte, os.Getpagesize()); ; {
		if _, err := syscall.Write(pipe, page); err != nil {
			return
		}
	}
}

func TestABlockedLogStopsNoCommand(t *testing.T) {
	testtier.Long(t)
	t.Parallel()
	const strict = " --strict-descendants --grace 10ms -- sh script"
	for line, want := range map[string]struct{ runs, code int }{
		"cron --name x crontab": {2, 143},
		"cron --name x crontab --passthrough-logs --log-format json": {2, 143},
		"cron --name x crontab --failover":                           {2, 143},
		"run x" + strict:                                             {2, -1},
		"share x --partitions 1 --record-stderr" + strict + " loud":  {2, -1},
		"schedule x --every 10ms --record-stderr" + strict + " loud": {2, 143},
		"once x --key k --record-stderr" + strict + " loud":          {1, 3},
		"lock x --store memory:" + strict:                            {1, 3},
		"lock x --log-format json -- ./none":                         {0, 127},
	} {
		t.Run(line, func(t *testing.T) {
			t.Parallel()
			w := newTestEnv(t)
			w.writeFile("script", `[ -z "$1" ] || seq 30000 >&2; echo >>runs; sleep 600 & exit 3`)
			// Only two runs are loud. On a busy machine, they would begin faster than they end.
			w.writeFile("crontab", "HOME="+w.home+"\n@every 1s mkdir first || mkdir second || exit 0; seq 30000; echo >>runs\n")
			w.fillLog()
			p := w.startCommand(exec.Command("sh", "-c", `exec "$0" --log-level debug `+line+` >log 2>&1`, binary))
			w.waitFor("the runs", func() bool { return strings.Count(w.contentOf("runs"), "\n") >= want.runs })
			if want.runs > 1 {
				p.signal(syscall.SIGTERM)
			}
			// The code of a service depends on whether CMD runs at the time of the signal.
			if code := p.wait(); want.code >= 0 && code != want.code {
				t.Errorf("got the exit code %d, want %d", code, want.code)
			}
		})
	}
}
