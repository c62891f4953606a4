package timeline

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/simba-go/simba/sim"
)

// layout is the input of the page's script. It has all times, so that Go tests can check them; the script only draws.
type layout struct {
	Length    time.Duration `json:"length"`
	Lanes     []*lane       `json:"lanes"`
	Entries   []entry       `json:"entries"`
	Violation *focus        `json:"violation,omitempty"`
}

// lane is the part of the timeline that belongs to one node.
type lane struct {
	Node   string `json:"node"`
	Faults *track `json:"faults"`
	Rows   []*row `json:"rows"` // one for each lease, and the last one for the session
}

// row shows one lease of a node, or its session.
type row struct {
	Name    string `json:"name"`
	Session bool   `json:"session,omitempty"`
	States  *track `json:"states"` // of the session, the election or the lock
	Terms   *track `json:"terms"`  // valid ones
	Tasks   *track `json:"tasks"`
	Overran []band `json:"overran"` // parts of Tasks without a valid term
	Overlap []band `json:"overlap"` // parts of Terms during which another node has a valid term of that name
	Stale   []band `json:"stale"`   // parts of States in which the node leads by its own view, without a valid term
}

// entry is a [sim.Entry] with its place. The token is text because a number in JavaScript has 53 bits.
type entry struct {
	At    time.Duration `json:"at"`
	Lane  int           `json:"lane"`
	Row   int           `json:"row"` // in the lane, -1 for none
	Kind  sim.Kind      `json:"kind"`
	Name  string        `json:"name,omitempty"`
	Token string        `json:"token,omitempty"`
	State string        `json:"state,omitempty"`
	Text  string        `json:"text"`
	To    int           `json:"to"` // a lane, -1 for none
	Until time.Duration `json:"until,omitempty"`
	Point bool          `json:"point,omitempty"` // a fault without a duration
}

// focus is the time of a violation, and the start of the interval that the page shows first.
type focus struct {
	At   time.Duration `json:"at"`
	From time.Duration `json:"from"`
}

// layOut returns the layout of a run.
func layOut(r Run) *layout {
	entries := slices.Clone(r.Entries)
	slices.SortStableFunc(entries, func(a, b sim.Entry) int { return cmp.Compare(a.At, b.At) })
	l := &layout{Length: r.Length, Lanes: lanes(entries), Entries: make([]entry, 0, len(entries))}
	for _, e := range entries {
		l.Length = max(l.Length, e.At)
	}
	for i, e := range entries {
		l.Entries = append(l.Entries, l.place(i, e))
	}
	for _, ln := range l.Lanes {
		ln.finish(l.Length)
	}
	markOverlaps(l.Lanes)
	if v := r.Violation; v != nil {
		l.Violation = &focus{At: v.At, From: before(entries, v.At)}
	}
	return l
}

// place returns entry i with its lane and row, and adds it to their tracks.
func (l *layout) place(i int, e sim.Entry) entry {
	at := l.laneOf(e.Node)
	ln := l.Lanes[at]
	placed := entry{At: e.At, Lane: at, Row: ln.rowOf(e), Kind: e.Kind, Name: e.Name, Token: number(e.Token),
		State: words(e.State), Text: e.Text, To: -1, Until: e.Until}
	if e.To != "" {
		placed.To = l.laneOf(e.To)
	}
	if e.Kind == sim.KindFault {
		placed.Point = ln.fault(i, e)
	} else if placed.Row >= 0 {
		ln.Rows[placed.Row].draw(i, e)
	}
	return placed
}

func (l *layout) laneOf(node string) int {
	return slices.IndexFunc(l.Lanes, func(ln *lane) bool { return ln.Node == node })
}

// words returns a state such as STEPPING_DOWN as "stepping down".
func words(state string) string { return strings.ToLower(strings.ReplaceAll(state, "_", " ")) }

// number formats a token, and returns nothing for zero.
func number(token uint64) string {
	if token == 0 {
		return ""
	}
	return strconv.FormatUint(token, 10)
}

// ended maps a state that ends a fault to that fault. Faults that are not in it have no duration.
var ended = map[string]string{
	"resumed": "paused", "woken": "suspended", "started": "crashed", "healed": "cut", "restored": "outage",
}

// fault adds a fault, and reports whether it has no duration.
func (ln *lane) fault(i int, e sim.Entry) (point bool) {
	key := func(state string) string { return state + " " + e.To }
	if fault, ok := ended[e.State]; ok {
		return !ln.Faults.end(key(fault), e.At)
	}
	for _, fault := range ended {
		if e.State == fault {
			ln.Faults.begin(key(fault), band{From: e.At, State: fault, Entry: i})
			if fault == "crashed" {
				ln.end(e.At)
			}
			return false
		}
	}
	return true
}

// end ends the states, terms and tasks of a process that has crashed.
func (ln *lane) end(at time.Duration) {
	for _, r := range ln.Rows {
		r.States.endAll(at)
		r.Terms.endAll(at)
		r.Tasks.endAll(at)
	}
}

// finish ends all tracks, and computes what depends on several of them.
func (ln *lane) finish(length time.Duration) {
	ln.Faults.finish(length)
	for _, r := range ln.Rows {
		r.States.finish(length)
		r.Terms.finish(length)
		r.Tasks.finish(length)
		r.Overran = uncovered("overran", r.Tasks.bands, r.Terms.bands)
		r.Stale = uncovered("stale", leading(r.States.bands), r.Terms.bands)
	}
}

// draw adds an entry to the tracks of its row.
func (r *row) draw(i int, e sim.Entry) {
	b := band{From: e.At, State: words(e.State), Token: number(e.Token), Entry: i}
	switch {
	case e.Kind == sim.KindSession, e.Kind == sim.KindElection, e.Kind == sim.KindLock:
		r.States.begin("", b)
	case e.Kind == sim.KindTerm && e.State == "ended":
		r.Terms.end(b.Token, e.At)
	case e.Kind == sim.KindTerm:
		r.Terms.begin(b.Token, b)
	case e.Kind == sim.KindTask && e.State == "exited":
		r.Tasks.end(b.Token, e.At)
	case e.Kind == sim.KindTask:
		r.Tasks.begin(b.Token, b)
	}
}

// uncovered returns the parts of bands during which no term with the band's token was valid. Any term covers a band without
// a token.
func uncovered(state string, bands, terms []band) []band {
	parts := []band{}
	for _, b := range bands {
		rest := b
		rest.State = state
		for _, term := range terms {
			if b.Token != "" && b.Token != term.Token || term.To <= rest.From || term.From >= rest.To {
				continue
			}
			if rest.From < term.From {
				part := rest
				part.To = term.From
				parts = append(parts, part)
			}
			rest.From = min(term.To, rest.To)
		}
		if rest.From < rest.To {
			parts = append(parts, rest)
		}
	}
	return parts
}

// leading returns the bands in which an election or a lock holds the lease by its own view.
func leading(states []band) []band {
	return slices.DeleteFunc(slices.Clone(states), func(b band) bool { return b.State != "leader" && b.State != "held" })
}

// markOverlaps fills the Overlap of all rows.
func markOverlaps(lanes []*lane) {
	rows := map[string][]*row{}
	for _, ln := range lanes {
		for _, r := range ln.Rows {
			for _, other := range rows[r.Name] {
				for _, t := range r.Terms.bands {
					for _, o := range other.Terms.bands {
						if from, to := max(t.From, o.From), min(t.To, o.To); from < to {
							r.Overlap = append(r.Overlap, band{From: from, To: to, State: "overlap", Token: t.Token, Entry: t.Entry, Open: t.Open && o.Open})
							other.Overlap = append(other.Overlap, band{From: from, To: to, State: "overlap", Token: o.Token, Entry: o.Entry, Open: t.Open && o.Open})
						}
					}
				}
			}
			rows[r.Name] = append(rows[r.Name], r)
		}
	}
}

// before returns the time of the 30th entry before an instant, messages not counted.
func before(entries []sim.Entry, at time.Duration) time.Duration {
	const enough = 30
	seen := 0
	for _, e := range slices.Backward(entries) {
		if e.Kind == sim.KindMessage || e.At > at {
			continue
		}
		if seen++; seen == enough {
			return e.At
		}
	}
	return 0
}
