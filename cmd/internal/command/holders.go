package command

import (
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"text/tabwriter"
	"time"
	"unicode"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend"
)

// holderJSON is the JSON form of a holder. If the lease is free, only the name is set.
type holderJSON struct {
	Name        string `json:"name"`
	Held        bool   `json:"held"`
	Holder      string `json:"holder"`
	Token       uint64 `json:"token"`
	Session     string `json:"session"`
	Since       string `json:"since"`
	RemainingMS int64  `json:"remaining_ms"`
}

// grantedAt returns when the holder has got the lease, by the clock of the store. It is zero if the lease is free, or if the
// store's tokens do not say.
func (s Scheme) grantedAt(h simba.Holder) time.Time {
	if !h.Held || !s.tokensAreTimes {
		return time.Time{}
	}
	return backend.GrantedAt(h.Token, time.Now())
}

func (s Scheme) toJSON(h simba.Holder) holderJSON {
	o := holderJSON{
		Name: h.Name, Held: h.Held, Holder: h.Label, Token: h.Token, Session: h.Session,
		RemainingMS: h.Remaining.Milliseconds(),
	}
	if t := s.grantedAt(h); !t.IsZero() {
		o.Since = t.UTC().Format(timeJSON)
	}
	return o
}

// timeJSON is RFC 3339 with milliseconds.
const timeJSON = "2006-01-02T15:04:05.000Z07:00"

// formatTime returns a time without the date if that is today.
func formatTime(t time.Time) string {
	if t.IsZero() {
		return "-"
	}
	if t.Format(time.DateOnly) == time.Now().Format(time.DateOnly) {
		return t.Format(time.TimeOnly)
	}
	return t.Format("2006-01-02 15:04")
}

// writeArray writes holders as an indented JSON array.
func (s Scheme) writeArray(w io.Writer, holders []simba.Holder) error {
	array := make([]holderJSON, len(holders))
	for i, h := range holders {
		array[i] = s.toJSON(h)
	}
	e := json.NewEncoder(w)
	e.SetIndent("", "  ")
	return e.Encode(array)
}

// writeTable writes holders as a table for people.
func (s Scheme) writeTable(w io.Writer, holders []simba.Holder) error {
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(t, "NAME\tHOLDER\tTOKEN\tSINCE\tREMAINING")
	for _, h := range holders {
		if !h.Held {
			fmt.Fprintln(t, h.Name+"\t(vacant)\t-\t-\t-")
			continue
		}
		fmt.Fprintf(t, "%s\t%s\t%d\t%s\t%v\n", h.Name, printable(h.Label), h.Token, formatTime(s.grantedAt(h)), h.Remaining.Round(100*time.Millisecond))
	}
	return t.Flush()
}

// printable replaces control characters in a label. Any client can choose its label, which could otherwise control the
// terminal.
func printable(label string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsPrint(r) {
			return r
		}
		return unicode.ReplacementChar
	}, label)
}
