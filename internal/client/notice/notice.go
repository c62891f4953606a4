// Package notice marks log lines that are no warnings, but explain why a job does not run, runs at
// an unusual time, or has lost its records. The library logs them at the level info, and the command
// shows them by default.
package notice

import (
	"context"
	"log/slog"
)

type key struct{}

// Log logs a notice.
func Log(log *slog.Logger, msg string, args ...any) {
	log.InfoContext(context.WithValue(context.Background(), key{}, true), msg, args...)
}

// WithWarnings returns a handler that also takes notices if h takes warnings.
func WithWarnings(h slog.Handler) slog.Handler { return handler{h} }

type handler struct{ slog.Handler }

// Enabled implements [slog.Handler].
func (h handler) Enabled(ctx context.Context, level slog.Level) bool {
	if ctx.Value(key{}) != nil {
		level = slog.LevelWarn
	}
	return h.Handler.Enabled(ctx, level)
}

// WithAttrs implements [slog.Handler].
func (h handler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return handler{h.Handler.WithAttrs(attrs)}
}

// WithGroup implements [slog.Handler].
func (h handler) WithGroup(name string) slog.Handler { return handler{h.Handler.WithGroup(name)} }
