package command

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"log/slog"
	"os"
)

// logFormat is the value of --log-format.
type logFormat struct {
	json bool
	to   io.Writer // replaces standard error, unless nil
}

// Set implements [pflag.Value].
func (f *logFormat) Set(s string) error {
	if s != "text" && s != "json" {
		return fmt.Errorf("invalid format %q: want text or json", s)
	}
	f.json = s == "json"
	return nil
}

// String implements [pflag.Value].
func (f *logFormat) String() string {
	if f.json {
		return "json"
	}
	return "text"
}

// Type implements [pflag.Value].
func (f *logFormat) Type() string { return "format" }

func (f *logFormat) output() io.Writer { return cmp.Or[io.Writer](f.to, os.Stderr) }

// handler returns a handler that writes to standard error.
func (f *logFormat) handler(level slog.Level) slog.Handler {
	w := withPriorities(f.output())
	if f.json {
		return slog.NewJSONHandler(w, &slog.HandlerOptions{Level: level, ReplaceAttr: asText})
	}
	return slog.NewTextHandler(w, &slog.HandlerOptions{Level: level})
}

// asText keeps the unit of a duration, and keeps JSON from showing what a String method hides.
func asText(_ []string, a slog.Attr) slog.Attr {
	if kind := a.Value.Kind(); kind == slog.KindDuration || kind == slog.KindAny {
		return slog.String(a.Key, a.Value.String())
	}
	return a
}

// errorOutput returns the writer for the errors with which simba exits.
func (f *logFormat) errorOutput() io.Writer {
	if f.json {
		return slog.NewLogLogger(f.handler(slog.LevelError), slog.LevelError).Writer()
	}
	return withPriorities(f.output())
}

// withoutTaskFailures drops the library's warning about a failed task. logOutcome reports the same
// failure, and what follows from it.
type withoutTaskFailures struct{ slog.Handler }

// Handle implements [slog.Handler].
func (h withoutTaskFailures) Handle(ctx context.Context, r slog.Record) error {
	failure := false
	r.Attrs(func(a slog.Attr) bool {
		failure = a.Equal(slog.String("event", "task_failed"))
		return !failure
	})
	if failure {
		return nil
	}
	return h.Handler.Handle(ctx, r)
}
