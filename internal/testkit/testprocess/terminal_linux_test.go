package testprocess

import (
	"errors"
	"io"
	"strings"
	"syscall"
	"testing"
	"time"
)

// The early EIO that Terminal.Read handles is rare. To meet it, run several processes with
// -count 300000.
func TestTerminalShowsTheLastOutput(t *testing.T) {
	terminal, tty := OpenTerminal(t)
	tty.Fd() // blocking calls, as in a shell
	go func() {
		defer tty.Close()
		tty.WriteString("?")
		tty.Read(make([]byte, 16))
		tty.WriteString("done")
	}()
	terminal.SetReadDeadline(time.Now().Add(Timeout))
	if _, err := terminal.Read(make([]byte, 1)); err != nil {
		t.Fatal(err)
	}
	terminal.Type("yes\n")
	shown, err := io.ReadAll(terminal)
	if !strings.Contains(string(shown), "done") || !errors.Is(err, syscall.EIO) {
		t.Errorf("got %q and %v, want the last output and EIO", shown, err)
	}
}
