// Package recordcheck names the stored records that this release cannot read. Their readers take
// them for missing ones, so that one damaged record does not keep a command from all other jobs.
package recordcheck

import (
	"context"
	"log/slog"
	"sync"

	"github.com/simba-go/simba/backend"
)

// A Checker warns once of each unreadable record. It is safe for concurrent use.
type Checker struct {
	log    *slog.Logger
	warned sync.Map // by lease
}

// New returns a checker that writes to log.
func New(log *slog.Logger) *Checker { return &Checker{log: log} }

// Check warns of those entries that are unreadable. It does nothing if c is nil.
func (c *Checker) Check(entries []backend.NoteEntry) {
	if c == nil {
		return
	}
	for _, e := range entries {
		if !isReadable(e.Name, e.Note.Text) {
			c.warn(e.Name)
		}
	}
}

// warn names an unreadable record. It leaves out the text, which may have secrets.
func (c *Checker) warn(lease string) {
	if _, isKnown := c.warned.LoadOrStore(lease, true); !isKnown {
		c.log.Warn("simba: cannot read a stored record, so its job may be left out or misjudged",
			"record", lease)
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
