// Package recordcheck names the stored records that this release cannot read. Their readers take
// them for missing ones, so that one damaged record does not keep a command from all other jobs.
package recordcheck

import (
	"context"
	"log/slog"
	"sync"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/observe"
)

// A Checker warns once of each unreadable record. It is safe for concurrent use.
type Checker struct {
	warn   func(lease string)
	warned sync.Map // by lease
}

// New returns a checker that writes to log.
func New(log *slog.Logger) *Checker {
	return &Checker{warn: func(lease string) {
		log.Warn("simba: cannot read a stored record, so its job may be left out or misjudged",
			"record", lease)
	}}
}

// ForEvents returns a checker that warns through the events of a client.
func ForEvents(sink observe.Sink) *Checker {
	return &Checker{warn: func(lease string) { job.WarnUnreadable(sink, lease) }}
}

// Check warns of those entries that are unreadable. It does nothing if c is nil.
func (c *Checker) Check(entries []backend.NoteEntry) {
	if c == nil {
		return
	}
	notes := make(map[string]backend.Note, len(entries))
	for _, e := range entries {
		notes[e.Name] = e.Note
		if !IsReadable(e.Name, e.Note.Text) {
			c.Warn(e.Name)
		}
	}
	c.CheckRelated(notes)
}

// Warn names an unreadable record, unless c is nil. It leaves out the text, which may have secrets.
func (c *Checker) Warn(lease string) {
	if c == nil {
		return
	}
	if _, isKnown := c.warned.LoadOrStore(lease, true); !isKnown {
		c.warn(lease)
	}
}

type contextKey struct{}

// NewContext returns a context that carries c.
func NewContext(ctx context.Context, c *Checker) context.Context {
	return context.WithValue(ctx, contextKey{}, c)
}

// FromContext returns the checker of ctx, or nil.
func FromContext(ctx context.Context) *Checker {
	c, _ := ctx.Value(contextKey{}).(*Checker)
	return c
}
