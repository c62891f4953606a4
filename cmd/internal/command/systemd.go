package command

import (
	"bytes"
	"context"
	"io"
	"net"
	"os"
	"regexp"

	"github.com/simba-go/simba/cmd/internal/exit"
	"github.com/simba-go/simba/cmd/internal/stores"
)

// reportReady ends the start of a systemd unit with Type=notify, after the last checks that need no
// server. If simba exits before, systemctl reports a failure. An outage must not cause that.
func (a *app) reportReady(ctx context.Context, l stores.Location) error {
	socket := os.Getenv("NOTIFY_SOCKET")
	if socket == "" {
		return nil
	}
	if err := a.checkMaxLease(l); err != nil {
		return err
	}
	if err := l.CheckURL(ctx); err != nil {
		return exit.With(exit.Usage, err)
	}
	if err := notifyReady(socket); err != nil {
		a.global.logger().Warn("simba: cannot tell systemd that the crontab is accepted", "err", err)
	}
	return nil
}

// notifyReady implements sd_notify(3).
func notifyReady(socket string) error {
	conn, err := net.Dial("unixgram", socket)
	if err != nil {
		return err
	}
	defer conn.Close()
	_, err = io.WriteString(conn, "READY=1")
	return err
}

// withPriorities returns a writer for simba's own lines, given one that leads to standard error.
// If that is the journal, each line gets a prefix that the journal turns into its priority.
func withPriorities(w io.Writer) io.Writer {
	if isJournal(os.Stderr) {
		return priorityWriter{w}
	}
	return w
}

// recordLevel matches the start of a record of slog: as text, as JSON, or from its default logger.
var recordLevel = regexp.MustCompile(`^(?:time=\S+ level=|\{"time":"[^"]*","level":"|[\d/]+ [\d:]+ )(DEBUG|INFO|WARN|ERROR)`)

// priorities has the prefixes of sd-daemon(3).
var priorities = map[string]string{"DEBUG": "<7>", "INFO": "<6>", "WARN": "<4>", "ERROR": "<3>"}

// A priorityWriter takes one whole record in each write. A text without a level is an error.
type priorityWriter struct{ to io.Writer }

// Write implements [io.Writer].
func (w priorityWriter) Write(record []byte) (int, error) {
	level := "ERROR"
	if m := recordLevel.FindSubmatch(record); m != nil {
		level = string(m[1])
	}
	var prefixed []byte
	for line := range bytes.Lines(record) {
		prefixed = append(prefixed, priorities[level]...)
		prefixed = append(prefixed, line...)
	}
	if _, err := w.to.Write(prefixed); err != nil {
		return 0, err
	}
	return len(record), nil
}
