package programs_test

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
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
type warningCounter struct {
	ledger *ledger
	// ofClose counts the warnings about work that Close has left, until [warningCounter.closed].
	ofClose *atomic.Int64
}

// closed counts the warnings of a Close with the result err. One of them belongs to an error, which
// has its own measure.
func (w warningCounter) closed(err error) {
	warnings := w.ofClose.Swap(0)
	if err != nil {
		w.ledger.add("errors of Close", 1)
		warnings--
	}
	if warnings > 0 {
		w.ledger.add("warnings", float64(warnings))
	}
}

func (w warningCounter) Enabled(_ context.Context, l slog.Level) bool { return l >= slog.LevelWarn }
func (w warningCounter) WithAttrs([]slog.Attr) slog.Handler           { return w }
func (w warningCounter) WithGroup(string) slog.Handler                { return w }

func (w warningCounter) Handle(ctx context.Context, r slog.Record) error {
	if w.Enabled(ctx, r.Level) {
		logf("%s %s %v", r.Level, r.Message, slices.Collect(r.Attrs))
		if strings.HasPrefix(r.Message, "simba: Close has stopped waiting") {
			w.ofClose.Add(1)
		} else if strings.Contains(r.Message, "returned nil after its context was cancelled") {
			w.ledger.add("warnings: of nil after a cancellation", 1)
		} else {
			w.ledger.add("warnings", 1)
		}
	}
	return nil
}
