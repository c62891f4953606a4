package listing

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba"
)

// TestHistory: simba watch says how long each holder had the lease, and for how long it was free.
func TestHistory(t *testing.T) {
	start := time.Date(2026, 3, 1, 12, 0, 0, 0, time.Local)
	at := func(seconds float64) time.Time { return start.Add(time.Duration(seconds * float64(time.Second))) }
	held := func(label string, since float64) simba.Holder {
		return simba.Holder{Held: true, Label: label, Session: label, Token: uint64(at(since).UnixMicro())}
	}
	var out strings.Builder
	h := NewHistory(&out, Format{TokensAreTimes: true})
	for _, step := range []struct {
		at     float64
		holder simba.Holder
	}{
		{0, held("a", -60)},
		{10, simba.Holder{}},
		{12.5, held("b", 12.5)},
		{20, held("a", 18.5)}, // simba watch has noticed it late
	} {
		if err := h.Add(at(step.at), step.holder); err != nil {
			t.Fatal(err)
		}
	}
	h.Interrupt(at(25))
	h.Interrupt(at(26))
	h.Add(at(27), held("a", 18.5))
	h.Interrupt(at(30))
	h.Add(at(40), held("b", 39))
	if err := h.WriteSummary(at(50)); err != nil {
		t.Fatal(err)
	}
	var got strings.Builder
	for line := range strings.Lines(out.String()) {
		got.WriteString(strings.Join(strings.Fields(line), " ") + "\n")
	}
	token := func(since float64) string { return fmt.Sprint(held("", since).Token) }
	want := `12:00:00.000 a ` + token(-60) + ` held since 2026-03-01 11:59
12:00:10.000 (vacant) - held for 1m10s
12:00:12.500 b ` + token(12.5) + ` free for 2.5s
12:00:20.000 a ` + token(18.5) + ` held for 6s
12:00:27.000 a ` + token(18.5) + ` no answer for 2s
12:00:40.000 b ` + token(39) + ` no answer for 10s

IN 1m50s TIMES TOTAL LONGEST
a 2 1m20s 1m10s
b 2 16s 10s
(vacant) 1 2.5s 2.5s
`
	if got.String() != want {
		t.Errorf("got\n%s\nwant\n%s", got.String(), want)
	}
}
