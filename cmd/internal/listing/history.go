package listing

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
	"text/tabwriter"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/cmd/internal/human"
)

// History writes the holders of one lease as simba watch sees them, and remembers how long each had it.
type History struct {
	Remark string // ends each line and the title of the summary, if two histories share a writer

	w       io.Writer
	format  Format
	begun   time.Time // when the first holder was seen
	current simba.Holder
	since   time.Time // the beginning of current; zero before the first holder
	failing time.Time // since when the store does not answer; zero if it does
	seen    map[string]*heldTime
}

// heldTime is how often and how long a holder had the lease, or how often and how long the lease was free.
type heldTime struct {
	times          int
	total, longest time.Duration
}

const vacant = "(vacant)"

// NewHistory returns an empty history that writes to w.
func NewHistory(w io.Writer, s Format) *History {
	return &History{w: w, format: s, seen: make(map[string]*heldTime)}
}

func holderName(h simba.Holder) string {
	if !h.Held {
		return vacant
	}
	return Printable(h.Label)
}

// WriteHeader writes the titles of the columns.
func (h *History) WriteHeader() error { return h.writeRow("TIME", "HOLDER", "TOKEN", "BEFORE") }

// writeRow writes a line with columns of fixed width, because later lines are not known yet.
func (h *History) writeRow(columns ...any) error {
	_, err := fmt.Fprintf(h.w, "%-12s  %-24s  %-16v  %s\n", columns...)
	return err
}

// Add writes a line for the holder that the store has returned at a time.
func (h *History) Add(at time.Time, next simba.Holder) error {
	token := any("-")
	if next.Held && next.Token != 0 {
		token = next.Token
	}
	return h.writeRow(at.Format("15:04:05.000"), holderName(next), token, h.change(at, next)+h.Remark)
}

// AddPermits writes one line for the holders of a semaphore or a read lock. They count as one
// holder, which has no token.
func (h *History) AddPermits(at time.Time, permits []simba.Holder) error {
	next := simba.Holder{Held: true, Label: joinLabels(permits)}
	for _, p := range permits {
		next.Session += fmt.Sprint(p.Name, p.Token)
	}
	return h.Add(at, next)
}

// change makes next the current holder, and describes what was before.
func (h *History) change(at time.Time, next simba.Holder) (before string) {
	granted, failing := h.format.GrantedAt(next), h.failing
	h.failing = time.Time{}
	switch {
	case h.since.IsZero():
		h.begun, before = at, "-"
		if !granted.IsZero() && granted.Before(at) {
			h.begun, before = granted, "held since "+Time(granted)
		}
		h.current, h.since = next, h.begun
		return before
	case !failing.IsZero():
		before = "no answer for " + short(at.Sub(failing))
		if next.Session == h.current.Session && next.Token == h.current.Token {
			return before
		}
		h.end(failing.Sub(h.since)) // it is not known what followed
	default:
		lasted := at.Sub(h.since)
		if last := h.format.GrantedAt(h.current); !last.IsZero() && !granted.IsZero() {
			lasted = granted.Sub(last) // exact, because simba watch notices a new holder later
		}
		before = "free for " + short(lasted)
		if h.current.Held {
			before = "held for " + short(lasted)
		}
		h.end(lasted)
	}
	h.current, h.since = next, at
	return before
}

// Interrupt notes that the store does not answer.
func (h *History) Interrupt(at time.Time) {
	if h.failing.IsZero() {
		h.failing = at
	}
}

// end adds how long the current holder had the lease.
func (h *History) end(lasted time.Duration) {
	name := holderName(h.current)
	t := h.seen[name]
	if t == nil {
		t = &heldTime{}
		h.seen[name] = t
	}
	t.times++
	t.total += lasted
	t.longest = max(t.longest, lasted)
}

// WriteSummary writes a table of what was seen, if there was a change.
func (h *History) WriteSummary(at time.Time) error {
	if len(h.seen) == 0 {
		return nil
	}
	if !h.failing.IsZero() {
		at = h.failing
	}
	h.end(at.Sub(h.since))
	t := tabwriter.NewWriter(h.w, 0, 0, 2, ' ', 0)
	fmt.Fprintf(t, "\nIN %s\tTIMES\tTOTAL\tLONGEST%s\n", short(at.Sub(h.begun)), h.Remark)
	names := slices.SortedFunc(maps.Keys(h.seen), func(a, b string) int {
		return cmp.Or(cmp.Compare(h.seen[b].total, h.seen[a].total), cmp.Compare(a, b))
	})
	for _, name := range names {
		s := h.seen[name]
		fmt.Fprintf(t, "%s\t%d\t%s\t%s\n", name, s.times, short(s.total), short(s.longest))
	}
	return t.Flush()
}

func short(d time.Duration) string { return human.Duration(d) }
