package programs_test

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"
)

// logf prints an event with its virtual time, in a verbose test.
func logf(format string, args ...any) {
	if testing.Verbose() {
		fmt.Println(time.Now().UTC().Format("04:05.000"), fmt.Sprintf(format, args...))
	}
}

// A warningCounter is a log handler that counts warnings and errors.
type warningCounter struct{ ledger *ledger }

func (w warningCounter) Enabled(_ context.Context, l slog.Level) bool { return l >= slog.LevelWarn }
func (w warningCounter) WithAttrs([]slog.Attr) slog.Handler           { return w }
func (w warningCounter) WithGroup(string) slog.Handler                { return w }

func (w warningCounter) Handle(ctx context.Context, r slog.Record) error {
	if w.Enabled(ctx, r.Level) {
		logf("%s %s %v", r.Level, r.Message, slices.Collect(r.Attrs))
		// That warning only accompanies an error of Close, which has its own measure.
		if !strings.HasPrefix(r.Message, "simba: Close has stopped waiting") {
			w.ledger.add("warnings", 1)
		}
	}
	return nil
}
