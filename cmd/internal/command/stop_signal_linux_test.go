package command

import (
	"io"
	"os/exec"
	"strings"
	"syscall"
	"testing"
)

// preforkScripts are a server that lets its worker finish after SIGQUIT or ^C, and leaves a helper
// behind. Any signal ends the worker without its result.
var preforkScripts = map[string]string{
	"await": shellHelpers["await"],
	"server": `trap 'echo reopened >>log' USR1
trap 'sleep ${CLEANUP:-0}; : >finish; wait $worker; echo server >>log; exit' QUIT INT
sh -c 'trap "echo helper >>log; exit" TERM; : >helping; while [ -e await ]; do sleep 0.02; done' &
$DETACH env --default-signal sh -c './await helping; echo ready >>log; ./await finish && echo worker >>log' &
worker=$!
while [ -e await ]; do sleep 0.02; done`,
}

func (w *testEnv) waitForContent(name, part string) {
	w.t.Helper()
	w.waitFor(part+" in "+name, func() bool { return strings.Contains(w.contentOf(name), part) })
}

func TestStopSignalLetsWorkersFinish(t *testing.T) {
	t.Parallel()
	for line := range runners {
		t.Run(line, func(t *testing.T) {
			t.Parallel()
			w := newTestEnv(t)
			w.writeScripts(preforkScripts)
			p := w.start(strings.Fields(line + " --stop-signal QUIT -- ./server")...)
			w.waitForContent("log", "ready")
			p.signal(syscall.SIGUSR1)
			w.waitForContent("log", "reopened")
			p.signal(syscall.SIGTERM)
			p.wait()
			expectEqual(t, "the log", w.contentOf("log"), "ready\nreopened\nworker\nserver\nhelper\n")
		})
	}
}

func TestStopSignalOfACrontab(t *testing.T) {
	t.Parallel()
	for name, times := range map[string]string{
		"unguarded": "# simba: name=x\n@never",
		"exclusive": "# simba: name=x exclusive\n@never",
		"reboot":    "@reboot",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newTestEnv(t)
			w.writeScripts(preforkScripts)
			w.writeFile("crontab", "HOME="+w.home+"\n"+times+" exec ./server\n")
			p := w.startCron("--failover", "--drain=1ms", "--stop-signal=QUIT")
			if name != "reboot" {
				w.requestRun("cron.x")
			}
			w.waitForContent("log", "ready")
			p.signal(syscall.SIGTERM)
			p.expectExit(143)
			expectEqual(t, "the log", w.contentOf("log"), "ready\nworker\nserver\nhelper\n")
		})
	}
}

func TestStopSignalKeepsTheLimits(t *testing.T) {
	t.Parallel()
	for _, limit := range []string{"--grace 50ms --lease 1h", "--grace 1h --lease " + shortLease} {
		w := newTestEnv(t)
		p := w.start(append(strings.Fields("lock x --stop-signal WINCH "+limit),
			"--", "sh", "-c", `trap "" TERM; sleep 1000 & echo ready; wait`)...)
		p.expectLine("ready")
		p.signal(syscall.SIGTERM)
		p.readRest() // ends when the worker is gone too
		p.wait()
	}
}

// startInScript runs a shell line that has a controlling terminal.
func (w *testEnv) startInScript(line string) *process {
	w.t.Helper()
	if _, err := exec.LookPath("script"); err != nil {
		w.t.Skip(err)
	}
	w.env = append(w.env, "SHELL=/bin/sh")
	return w.startCommand(exec.Command("script", "-qec", "exec "+line, "/dev/null"))
}

func TestNoSignalFollowsAnInterruptWithStopSignal(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.writeScripts(preforkScripts)
	w.env = append(w.env, "CLEANUP=2.3", "DETACH=setsid") // without the flag, SIGTERM follows after 2 s
	p := w.startInScript(binary + " lock x --stop-signal TERM -- ./server </dev/null")
	w.waitForContent("log", "ready")
	must(io.WriteString(p.in, "\x03"))
	p.wait()
	expectEqual(t, "the log", w.contentOf("log"), "ready\nworker\nserver\nhelper\n")
}

func TestStopSignalIsNotTakenForATypedInterrupt(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	p := w.startInScript(binary + " run x --stop-signal INT -- sed s/x/begun/")
	p.writeLine("x")
	p.awaitText("begun")
	w.mustRun("stepdown", "x", "--for", "1ms")
	p.writeLine("x")
	p.awaitText("begun")
	p.writeLine("\x03")
	p.expectExit(130)
}

func TestWorkersEndAfterAnInterruptWithStopSignal(t *testing.T) {
	t.Parallel()
	// A shell runs a trap only when its current command has ended, and a command that is just
	// starting can miss the signal. So both scripts wait in short steps.
	scripts := map[string]string{
		"server": `trap 'exit 0' INT
setsid ./worker &
while [ -e server ]; do sleep 0.02; done`,
		"worker": `trap 'echo stopped >>log; exit' TERM
echo ready >>log
while [ -e worker ]; do sleep 0.02; done`,
	}
	for name, input := range map[string]string{"terminal": "", "redirected": " </dev/null"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newTestEnv(t)
			w.writeScripts(scripts)
			p := w.startInScript(binary + " run x --stop-signal TERM -- ./server" + input)
			w.waitForContent("log", "ready")
			must(io.WriteString(p.in, "\x03"))
			p.wait()
			expectEqual(t, "the log", w.contentOf("log"), "ready\nstopped\n")
		})
	}
}

func TestAnIgnoredStopSignalIsReported(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	p := w.startCommand(exec.Command("sh", "-c", `trap "" INT; exec "$0" lock x --stop-signal INT -- true 2>&1`, binary))
	p.awaitText("may ignore --stop-signal")
	p.expectExit(0)
}

func TestValuesOfStopSignal(t *testing.T) {
	for text, want := range map[string]string{
		"QUIT": "QUIT", "SIGWINCH": "WINCH", "term": "TERM", "2": "INT",
		"": "", "0": "", "SIG": "", "STOP": "", "KILL": "",
	} {
		var s stopSignal
		if err := s.Set(text); s.String() != want || (err == nil) != (want != "") {
			t.Errorf("%q: got %q, %v; want %q", text, &s, err, want)
		}
	}
}
