package cron

import (
	"bytes"
	"io"
	"log/slog"
	"strings"
	"sync"
)

const (
	// maxLogLine is the size at which a line of output is split.
	maxLogLine = 16 << 10
	// maxPassedLine is the size up to which the output of other jobs cannot interrupt a line.
	maxPassedLine = 1 << 20
	// maxSecret is how much text waits for what follows it, so that a split cannot reveal a password.
	maxSecret = 4 << 10
)

// A lineLog is a writer that logs each line. It is safe for concurrent use.
type lineLog struct {
	log    *slog.Logger
	hide   func(string) string
	passTo io.Writer // unless nil, it gets the lines instead of log

	mu   sync.Mutex
	line []byte // has no end yet
}

func newLineLog(log *slog.Logger, stream string, hide func(string) string) *lineLog {
	return &lineLog{log: log.With("stream", stream), hide: hide}
}

// Write implements [io.Writer]. It never fails.
func (l *lineLog) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for part := range bytes.Lines(p) {
		l.line = append(l.line, part...)
		if bytes.HasSuffix(part, []byte("\n")) {
			l.emit(l.takeLine())
		} else if len(l.line) >= l.maxLine()+maxSecret {
			text := l.takeLine()
			split := max(len(text)-maxSecret, 0)
			l.emit(text[:split])
			l.line = append(l.line, text[split:]...)
		}
	}
	return len(p), nil
}

func (l *lineLog) maxLine() int {
	if l.passTo != nil {
		return maxPassedLine
	}
	return maxLogLine
}

// flush ends the last line, so that the output of a different job does not continue it.
func (l *lineLog) flush() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.line) > 0 {
		l.emit(l.takeLine() + "\n")
	}
}

func (l *lineLog) takeLine() string {
	text := l.hide(string(l.line))
	l.line = l.line[:0]
	return text
}

func (l *lineLog) emit(text string) {
	if l.passTo != nil {
		_, _ = io.WriteString(l.passTo, text) // a closed log must not disturb the job
		return
	}
	l.log.Info("simba: output", "text", strings.TrimRight(text, "\r\n"))
}
