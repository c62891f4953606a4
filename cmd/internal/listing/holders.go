// Package listing shows the holders of leases as tables and as JSON, for simba status and simba watch.
package listing

import (
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"text/tabwriter"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/redact/hide"
	"github.com/simba-go/simba/internal/slots"
)

// Format writes the holders of one store.
type Format struct {
	TokensAreTimes bool // see [backend.TokenClock]
	FoldSets       bool // the table of all leases leaves out the jobs that the line of their set counts
	// Crontabs are the names whose holders stand for the active processes of simba cron --failover.
	Crontabs []string
	// RestingSets are the names of sets whose jobs have leaders, although all replicas rest.
	RestingSets []string
	// Leases give an array in JSON the holders of semaphores and read-write locks.
	Leases Leases
}

// holderJSON is the JSON form of a holder. If the lease is free, only the name is set.
type holderJSON struct {
	Name        string `json:"name"`
	Held        bool   `json:"held"`
	Holder      string `json:"holder"`
	Token       uint64 `json:"token"`
	Session     string `json:"session"`
	Since       string `json:"since"`
	RemainingMS int64  `json:"remaining_ms"`
	Kind        string `json:"kind,omitempty"` // "crontab", or empty for the lease of that name

	Holders []holderJSON `json:"holders,omitempty"` // of a semaphore or read-write lock
	Next    *holderJSON  `json:"next,omitempty"`    // its first waiter
}

// GrantedAt returns when the holder has got the lease, by the clock of the store. It is zero if the lease is free, or if the
// store's tokens do not say, as when they are more than a minute ahead of the clock.
func (s Format) GrantedAt(h simba.Holder) time.Time {
	if h.Token == 0 || !h.Held || !s.TokensAreTimes {
		return time.Time{}
	}
	return backend.GrantedAt(h.Token, time.Now())
}

func (s Format) toJSON(h simba.Holder, permits ...simba.Holder) holderJSON {
	o := holderJSON{
		Name: h.Name, Held: h.Held, Holder: h.Label, Token: h.Token, Session: h.Session,
		RemainingMS: h.Remaining.Milliseconds(),
	}
	if t := s.GrantedAt(h); !t.IsZero() {
		o.Since = t.UTC().Format(timeJSON)
	}
	if slices.Contains(s.Crontabs, h.Name) {
		o.Kind = "crontab"
	}
	for _, slot := range permits {
		o.Holders = append(o.Holders, s.toJSON(slot))
	}
	return o
}

// timeJSON is RFC 3339 with milliseconds.
const timeJSON = "2006-01-02T15:04:05.000Z07:00"

// Time returns a time without the date if that is today.
func Time(t time.Time) string {
	if t.IsZero() {
		return "-"
	}
	if t.Format(time.DateOnly) == time.Now().Format(time.DateOnly) {
		return t.Format(time.TimeOnly)
	}
	return t.Format("2006-01-02 15:04")
}

// writeArray writes holders as an indented JSON array.
func (s Format) writeArray(w io.Writer, holders []simba.Holder) error {
	array := make([]holderJSON, len(holders))
	for i, h := range holders {
		array[i] = s.toJSON(h, s.Leases.PermitHolders(h.Name)...)
		for _, p := range s.Leases.byStem[slots.Stem(h.Name)] {
			if p.next.Held {
				array[i].Next = new(s.toJSON(p.next))
			}
		}
	}
	e := json.NewEncoder(w)
	e.SetIndent("", "  ")
	return e.Encode(array)
}

// WriteEvent writes a holder as a JSON object on one line. If a name has permits or read locks, the
// object describes the first of their holders, and lists all.
func (s Format) WriteEvent(w io.Writer, at time.Time, h simba.Holder, permits ...simba.Holder) error {
	if name := h.Name; len(permits) > 0 {
		h = permits[0]
		h.Name = name
	}
	return json.NewEncoder(w).Encode(struct {
		Time string `json:"time"`
		holderJSON
	}{at.UTC().Format(timeJSON), s.toJSON(h, permits...)})
}

// writeTable writes holders as a table for people.
func (s Format) writeTable(w io.Writer, rows []row) error {
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(t, "NAME\tHOLDER\tTOKEN\tSINCE\tREMAINING")
	for _, h := range rows {
		if !h.Held {
			fmt.Fprintln(t, h.Name+"\t(vacant)\t-\t-\t-"+h.remark())
			continue
		}
		fmt.Fprintf(t, "%s\t%s\t%d\t%s\t%v%s\n", h.Name, Printable(h.Label), h.Token,
			Time(s.GrantedAt(h.Holder)), h.Remaining.Round(100*time.Millisecond), h.remark())
	}
	return t.Flush()
}

// Printable replaces control characters in a label. Any client can choose its label, which could otherwise control the
// terminal.
func Printable(label string) string { return hide.Controls(label) }
