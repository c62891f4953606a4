package command

import (
	"io"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/simba-go/simba/internal/testkit/testtier"
)

// shellHelpers are the scripts that shellSituations use.
var shellHelpers = map[string]string{
	// work writes for a while, or until the next holder has finished.
	"work": `i=0; while [ $((i+=1)) -le $STEPS ] && [ ! -e finished ]; do echo old >>log; sleep 0.05; done`,
	// await waits for a file, or until the test has removed its folder.
	"await": `while [ ! -e "$1" ] && [ -e await ]; do sleep 0.02; done`,
	// next takes the lock, and counts the writes of the last holder meanwhile.
	"next": `$LOCK sh -c 'echo new >>log; sleep 0.2; : >finished'; echo "overlap $(sed -n '/new/,$p' log | grep -c old)"`,
	// interrupt runs a job under the lock, and sends the locking process a signal.
	"interrupt": `s=$1; shift; env --default-signal $LOCK "$@" & ./await log; kill -$s $!; wait; ./next`,
	"ask":       `echo asking; read a </dev/tty; echo "answer $a"; : >answered`,
}

// shellSituations must have the same outcome under flock(1) and simba lock. The dialogue alternates
// between output to wait for and keys to type. Keys after ^C and ^Z begin with spaces, because a
// read that the signal interrupts may still take one.
var shellSituations = []struct {
	name, line string
	terminal   bool // the line is typed into an interactive shell
	dialogue   []string
}{
	{"exit code", `$LOCK sh -c 'exit 7'; echo "code $?"`, false, []string{"code 7"}},
	{"killed command", `$LOCK sh -c 'kill -9 $$'; echo "code $?"`, false, []string{"code 137"}},
	{"pipes", `echo in | $LOCK cat | tr a-z A-Z`, false, []string{"IN"}},
	{"closed pipe", `$LOCK yes | head -1; $LOCK echo free`, false, []string{"free"}},
	{"further descriptors", `echo five | $LOCK sh -c 'cat <&5 >&3' 5<&0 3>&1 </dev/null >/dev/null`, false, []string{"five"}},
	{"arguments that are not text", `$LOCK printf '%s|' "$(printf '\377')" '' | od -An -tx1`, false, []string{"ff 7c 7c"}},
	{"ignored signal", `trap '' HUP; $LOCK sh -c 'kill -HUP $$; echo alive'`, false, []string{"alive"}},
	{"daemon", `$LOCK sh -c 'setsid sh -c ": >up; ./await go; echo alive" & ./await up'; : >go`, false, []string{"alive"}},
	{"slow daemon", `$LOCK sh -c '(sleep 0.02; exec setsid sh -c "./await go; echo alive") &'; : >go`, false, []string{"alive"}},
	{"background job", `$LOCK sh -c './work & ./await log'; ./next`, false, []string{"overlap 0"}},
	{"SIGTERM, timeout in a script", `./interrupt TERM sh -c 'timeout 1h ./work; :'`, false, []string{"overlap 0"}},
	{"SIGKILL, timeout", `./interrupt KILL timeout 1h ./work`, false, []string{"overlap 0"}},
	{"SIGKILL, orphan in a new session", `./interrupt KILL sh -c '(setsid ./work &); ./work'`, false, []string{"overlap 0"}},
	{"SIGHUP, job control", `./interrupt HUP bash -c 'set -m; ./work & wait'`, false, []string{"overlap 0"}},
	{"SIGQUIT, SIGTERM ignored", `./interrupt QUIT sh -c 'trap "" TERM; setsid ./work; :'`, false, []string{"overlap 0"}},
	{"script killed", `$LOCK sh -c 'setsid ./work & ./await log; kill -9 $$'; ./next`, false, []string{"overlap 0"}},
	{"parent of the script killed", `$LOCK sh -c 'setsid ./work & ./await log; kill -9 $PPID; wait'; ./next`, false, []string{"overlap 0"}},
	{"prompt", `$LOCK ./ask`, true, []string{"asking", "agreed\n", "answer agreed"}},
	{"prompt with piped input", `echo data | $LOCK ./ask`, true, []string{"asking", "agreed\n", "answer agreed"}},
	{"prompt with piped output", `$LOCK ./ask | cat`, true, []string{"asking", "agreed\n", "answer agreed"}},
	{"pager", `$LOCK sh -c 'echo; ./await answered' | { read a; ./ask; }`, true, []string{"asking", "agreed\n", "answer agreed"}},
	{"pager without our output", `$LOCK sh -c ': >up; ./await answered' >out | { ./await up; ./ask; }`, true, []string{"asking", "agreed\n", "answer agreed"}},
	{"prompt in the background", `set -b; $LOCK ./ask &`, true, []string{"Stopped", "   fg\nagreed\n", "answer agreed"}},
	{"^Z in a pipeline", `echo data | $LOCK ./ask`, true, []string{"asking", "\x1a", "Stopped", "   fg\nagreed\n", "answer agreed"}},
	{"^C in a pipeline", `echo data | $LOCK ./ask`, true, []string{"asking", "\x03", "prompt>", "   $LOCK echo free$((1+1))\n", "free2"}},
	{"^C with a handler", `$LOCK sh -c 'trap "exit 1" INT; setsid ./work & ./await log; ./ask'`, true, []string{"asking", "\x03", "prompt>", "   ./next\n", "overlap 0"}},
	{"^C with a handler, in a pipeline", `: | $LOCK sh -c 'trap "exit 1" INT; setsid ./work & ./await log; ./ask'`, true, []string{"asking", "\x03", "prompt>", "   ./next\n", "overlap 0"}},
	{"^C with a slow handler, in a pipeline", `: | $LOCK sh -c 'trap "sleep 0.1 && : >clean; exit" INT; ./ask'`, true, []string{"asking", "\x03", "prompt>", "   ./await clean; echo clean$((1+1))\n", "clean2"}},
	{"^C ends a loop", `for i in 1 2; do $LOCK ./ask; done`, true, []string{"asking", "\x03", "prompt>"}},
	{"^C ends a script", `bash -c '$LOCK ./ask; ./ask; :'`, true, []string{"asking", "\x03", "prompt>"}},
	{"^C in a pipeline ends a script", `bash -c ': | $LOCK ./ask; ./ask; :'`, true, []string{"asking", "\x03", "prompt>"}},
	{"exit code 130 ends no script", `bash -c '$LOCK sh -c "exit 130"; echo code $?'`, true, []string{"code 130"}},
}

func TestShellSituationsAsUnderFlock(t *testing.T) {
	testtier.Long(t)
	t.Parallel()
	for _, s := range shellSituations {
		grace := "200ms"
		if strings.Contains(s.name, "slow") {
			grace = "1m"
		}
		lease := "10m" // so that a lease that is not released fails the test
		if strings.HasPrefix(s.name, "SIGKILL") {
			lease = shortLease
		}
		for tool, env := range map[string][]string{
			"flock": {"LOCK=flock lockfile", "STEPS=8"}, // it waits for the work, where simba ends it
			"simba": {"LOCK=" + binary + " lock x --grace " + grace + " --lease " + lease + " --", "STEPS=1000"},
		} {
			t.Run(s.name+"/"+tool, func(t *testing.T) {
				t.Parallel()
				w := newTestEnv(t)
				w.env = append(append(w.env, env...), "LC_ALL=C", "TERM=dumb", "SHELL=/bin/sh", "HISTFILE=/dev/null")
				w.writeScripts(shellHelpers)
				var p *process
				if s.terminal {
					p = w.startCommand(exec.Command("env", "--default-signal", "script", "-qc", "PS1='prompt>' exec bash --norc --noediting -i", "/dev/null"))
					p.awaitText("prompt>")
					p.writeLine(s.line)
				} else {
					p = w.startCommand(exec.Command("setsid", "sh", "-c", s.line))
				}
				for i, text := range s.dialogue {
					if i%2 == 0 {
						p.awaitText(text)
					} else {
						io.WriteString(p.in, text)
					}
				}
				if s.terminal {
					p.writeLine("   exit") // after ^C, the shell may drop the first key
				}
				p.readRest()
			})
		}
	}
}

func (w *testEnv) writeScripts(scripts map[string]string) {
	// A process that is started meanwhile would keep a file open for writing, and so unexecutable.
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	for name, text := range scripts {
		if err := os.WriteFile(w.path(name), []byte("#!/bin/sh\n"+text+"\n"), 0o755); err != nil {
			w.t.Fatal(err)
		}
	}
}

// awaitText reads the output up to the end of text.
func (p *process) awaitText(text string) {
	p.t.Helper()
	p.out.SetReadDeadline(time.Now().Add(testTimeout))
	for seen := ""; !strings.HasSuffix(seen, text); {
		more, err := p.lines.ReadString(text[len(text)-1])
		if seen += more; err != nil {
			p.t.Fatalf("the output is %q, want %q in it: %v", seen, text, err)
		}
	}
}

// The first process of a container inherits orphans that are not of CMD, and must reap them.
func TestFirstProcessReapsZombies(t *testing.T) {
	t.Parallel()
	container := []string{"--user", "--map-root-user", "--pid", "--kill-child", "--mount-proc"}
	if out, err := exec.Command("unshare", append(container, "true")...).CombinedOutput(); err != nil {
		t.Skipf("cannot create a PID namespace: %v: %s", err, out)
	}
	const entry = `sleep 1000 & exec "$0" lock x -- sh -c "$1" $!`
	const job = `o=$(sleep 0.1 >/dev/null & echo $!); kill $0; while [ -e /proc/$0 ] || [ -e /proc/$o ]; do sleep 0.02; done; echo "$SIMBA_PID"`
	p := newTestEnv(t).startCommand(exec.Command("unshare", append(container, "sh", "-c", entry, binary, job)...))
	p.expectLine("1")
	p.expectExit(0)
}
