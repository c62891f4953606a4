package command

import (
	"fmt"
	"os/exec"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/simba-go/simba/internal/testkit/testprocess"
)

// terminal runs simba at a terminal.
type terminal struct {
	w    *testEnv
	pty  *testprocess.Terminal
	cmd  *exec.Cmd
	seen strings.Builder
}

func (w *testEnv) startAtTerminal(args ...string) *terminal {
	t := w.t
	t.Helper()
	pty, tty := testprocess.OpenTerminal(t)
	defer tty.Close()
	cmd := exec.Command(binary, args...)
	cmd.Env, cmd.Dir = append(w.env, "TERM=xterm"), w.home
	cmd.Stdin, cmd.Stdout, cmd.Stderr = tty, tty, tty
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { cmd.Process.Kill() })
	return &terminal{w: w, pty: pty, cmd: cmd}
}

// expect reads the output until it contains text.
func (c *terminal) expect(text string) {
	c.w.t.Helper()
	c.pty.SetReadDeadline(time.Now().Add(testTimeout))
	buffer := make([]byte, 4096)
	for !strings.Contains(c.seen.String(), text) {
		n, err := c.pty.Read(buffer)
		c.seen.Write(buffer[:n])
		if err != nil {
			c.w.t.Fatalf("%v; want %q in the output:\n%s", err, text, c.seen.String())
		}
	}
}

// TestFreeAsks: simba free says what will happen, and does nothing without a yes.
func TestFreeAsks(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	p := w.start("lock", "x", "--id", "the-lock", "--", "sh", "-c", exitsOnInput)
	token := p.beginToken()
	for _, answer := range []string{"\n", "n\n", "yes\n"} {
		result := "nothing was changed"
		if answer == "yes\n" {
			result = "the-lock has lost the lease"
		}
		if h := w.status("x"); h.Token != token {
			t.Errorf("before the answer %q, the lease is %+v, want token %d", answer, h, token)
		}
		c := w.startAtTerminal("free", "x")
		c.expect("Free the lease? [y/N]")
		want := regexp.MustCompile(fmt.Sprintf(`^"x" is held by the-lock with token %d, since [\d: -]+\.\s+If you free it:\s+- the-lock learns of it from its next renewal`, token))
		if !want.MatchString(c.seen.String()) {
			t.Errorf("it says %q, want %s", c.seen.String(), want)
		}
		c.pty.Type(answer)
		c.expect(result)
		if answer == "yes\n" {
			c.cmd.Process.Kill()
		}
		c.cmd.Wait()
	}
	p.signal(syscall.SIGKILL)
	p.wait()
}
