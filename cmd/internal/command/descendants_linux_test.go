package command

import (
	"os"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/simba-go/simba/internal/testkit/testtier"
)

// failsWithDaemon starts a daemon, which writes its process id to a file, and fails.
const failsWithDaemon = `[ -e daemon ] && exit 1
setsid sh -c 'echo $$ >daemon; exec sleep 600' >/dev/null 2>&1 &
until [ -s daemon ]; do sleep 0.02; done
exit 1`

func TestDaemonOfAFailedCommand(t *testing.T) {
	testtier.Long(t)
	t.Parallel()
	for name, tt := range map[string]struct {
		args     string
		repeated bool
	}{
		"run":              {"run x -- sh script", true},
		"lock":             {"lock x -- sh script", false},
		"once":             {"once x --key k -- sh script", true},
		"schedule":         {"schedule x --rate 24h -- sh script", false},
		"retried schedule": {"schedule x --rate 24h --attempts 2 -- sh script", true},
		"share":            {"share x --partitions 1 -- sh script", true},
		"cron":             {"cron --name cron crontab", false},
		"retried cron":     {"cron --name cron retried", true},
	} {
		command, args, _ := strings.Cut(tt.args, " ")
		for _, flag := range []string{"", "--spare-after-failure"} {
			lives := flag != "" || !tt.repeated
			warning := map[bool]string{true: "run on without the lease", false: "use --spare-after-failure"}[lives]
			t.Run(name+flag, func(t *testing.T) {
				w := newTestEnv(t)
				crontab := "HOME=" + w.home + "\n@every 1s sh script\n"
				retried := strings.Replace(crontab, "@every", "# simba: attempts=2\n@every", 1)
				for name, text := range map[string]string{"script": failsWithDaemon, "crontab": crontab, "retried": retried} {
					if err := os.WriteFile(w.path(name), []byte(text), 0o600); err != nil {
						t.Fatal(err)
					}
				}
				p := w.start(strings.Fields(command + " " + flag + " " + args)...)
				w.waitFor("a warning", func() bool { return strings.Contains(p.stderr.String(), "processes=") })
				pid := must(strconv.Atoi(strings.TrimSpace(string(must(os.ReadFile(w.path("daemon")))))))
				expectEqual(t, "the daemon lives", syscall.Kill(pid, syscall.SIGKILL) == nil, lives)
				if log := p.stderr.String(); !strings.Contains(log, warning) {
					t.Errorf("got the log %q, want %q", log, warning)
				}
			})
		}
	}
}
