package command

import (
	"net"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba/internal/testkit/testmachine"
)

// startAtJournal starts simba as if its standard error were the journal.
func (w *testEnv) startAtJournal(line string) *process {
	w.t.Helper()
	const script = `export JOURNAL_STREAM=$(stat -L -c %d:%i /proc/self/fd/2); exec "$0" `
	return w.startCommand(exec.Command("sh", "-c", script+line, binary))
}

func TestOwnLinesHaveTheirPriorityInTheJournal(t *testing.T) {
	t.Parallel()
	for line, patterns := range map[string][]string{
		"cron --name cron crontab --failover --passthrough-logs": {`<6>time=.*the job starts`, `<4>time=.*has failed`, `level=ERROR$`},
		"cron --name cron crontab --log-format json":             {`<6>\{.*simba: output`, `<4>\{.*has failed`},
		"cron --name cron wrong":                                 {`<3>wrong:1:`, `<3>wrong:2:`},
		"lock x -- ./none":                                       {`<3>simba: command`},
		"lock x --log-format json -- ./none":                     {`<3>\{`},
		"lock x -- ./none 2>&1 | cat >&2":                        {`simba: command`},
	} {
		w := newTestEnv(t)
		w.writeFile("crontab", "@reboot echo level=ERROR >&2; exit 3\n")
		w.writeFile("wrong", "61 * * * * a\n62 * * * * b\n")
		p := w.startAtJournal(line)
		for _, pattern := range patterns {
			want := regexp.MustCompile("(?m)^" + pattern)
			w.waitFor(line+": "+pattern, func() bool { return want.MatchString(p.stderr.String()) })
		}
	}
}

func TestPriorityOfTheDefaultLogger(t *testing.T) {
	const line = "2027/01/04 02:30:07 WARN simba: mysql: the tables were not upgraded\n"
	var out strings.Builder
	expectEqual(t, "the count", must(priorityWriter{&out}.Write([]byte(line))), len(line))
	expectEqual(t, "the line", out.String(), "<4>"+line)
}

func TestOnlyAnAcceptedCrontabIsReadyForSystemd(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	address := &net.UnixAddr{Net: "unixgram", Name: filepath.Join(testmachine.ShortDir(t), "notify")}
	systemd := must(net.ListenUnixgram("unixgram", address))
	defer systemd.Close()
	systemd.SetDeadline(time.Now().Add(testTimeout))
	w.env = append(w.env, "NOTIFY_SOCKET="+address.Name)
	firstMessage := func() string {
		must(systemd.WriteTo([]byte("none"), address))
		message := make([]byte, 100)
		return string(message[:must(systemd.Read(message))])
	}

	w.writeFile("crontab", "61 * * * * true\n")
	w.start("cron", "--name", "cron", "crontab").expectExit(65)
	expectEqual(t, "with a wrong file", firstMessage(), "none")

	w.writeFile("crontab", "@never true\n")
	for _, url := range []string{
		"postgers://127.0.0.1:1/x", "postgres://127.0.0.1:1/x?sslmode=of", "redis://127.0.0.1:1/shop",
		"redis://127.0.0.1:1?max_lease=2s", "mysql://127.0.0.1:1", "zookeeper://127.0.0.1:1/x?tsl=on", "sqlite:",
	} {
		w.start("cron", "--name", "cron", "crontab", "--store", url).expectExit(64)
		expectEqual(t, "with "+url, firstMessage(), "none")
	}
	taken := must(net.Listen("tcp", "127.0.0.1:0"))
	defer taken.Close()
	w.start("cron", "--name", "cron", "crontab", "--http", taken.Addr().String()).expectExit(69)
	expectEqual(t, "with a port that is taken", firstMessage(), "none")

	w.start("cron", "--name", "cron", "crontab", "--store", "sqlite:crontab/leases.db").expectExit(69)
	expectEqual(t, "without the store", firstMessage(), "READY=1")
}
