package failover

import (
	"log/slog"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/simba-go/simba/internal/schedule"
)

// The bounds that the judge grants.
const (
	reactionTime = 3 * time.Second  // for a start, a reload or the record of a result
	handoverTime = 5 * time.Second  // for a takeover from a healthy machine
	recoveryTime = 45 * time.Second // for one after a crash or an outage, and the report of lost runs
	remoteTime   = 7 * time.Second  // to learn what a different machine or an operator has done
	longestWait  = 6 * time.Minute  // for earlier work

	writeTime = 300 * time.Millisecond // for a record that is written immediately
)

// A version is a line with one command.
type version struct {
	entry
	plan     *schedule.Plan
	replaced time.Time // in the newest file; or forever
}

func (v *version) job() string { return "shop." + v.name }

func (v *version) after(t time.Time) time.Time {
	next, _ := v.plan.Next(moment(t.UnixNano()))
	return timeOf(next)
}

func (v *version) isDue(t time.Time) bool { return v.after(t.Add(-1)).Equal(t) }

type file []*version

func (f file) entries() (all []entry) {
	for _, v := range f {
		all = append(all, v.entry)
	}
	return all
}

type span struct{ from, to time.Time }

var forever = time.Date(2100, 1, 1, 0, 0, 0, 0, time.UTC)

func around(t time.Time, d time.Duration) span { return span{t.Add(-d), t.Add(d)} }

func (s span) has(t time.Time) bool { return s.meets(span{t, t}) }

func (s span) meets(other span) bool { return !s.from.After(other.to) && !other.from.After(s.to) }

func (s span) meetsAny(others []span) bool { return slices.ContainsFunc(others, s.meets) }

// A process is what has happened to a machine.
type process struct {
	name            string
	file            file
	signalled, died time.Time // or forever
	outages         []span    // with their recovery
}

// isAbsent reports whether the process was dead or cut off at some time in s.
func (p *process) isAbsent(s span) bool { return !p.died.After(s.to) || s.meetsAny(p.outages) }

// A period is a span with one active process and one file. It lasts until the next one begins.
type period struct {
	span
	process *process
	lines   map[string]*version
}

// An execution is a run of a command. Its span ends with its result, or never.
type execution struct {
	span
	Run
	process *process
	version *version
	err     error
	skew    time.Duration // of the machine's clock at the end
}

// alive returns the span in which the run and its process have existed.
func (e *execution) alive() span {
	if e.process.died.Before(e.to) {
		return span{e.from, e.process.died}
	}
	return e.span
}

// A report is a notice, or a warning of the log, about some times of a line.
type report struct {
	at    time.Time
	ticks span
	text  string
}

func (r report) says(part string) bool { return strings.Contains(r.text, part) }

// isRecordedAs reports whether text is the error that a record keeps of r. A full record leaves out
// the middle of its error.
func (r report) isRecordedAs(text string) bool {
	head, tail, _ := strings.Cut(text, " ... ")
	_, rest, found := strings.Cut(r.text, head)
	return found && strings.Contains(rest, tail)
}

// A history has what the users of a crontab could have seen. Its maps of strings are by job.
type history struct {
	// Only the goroutine of the story uses these.
	troubles    []span // in which the crontab may lack a healthy active machine; by their start
	wrongClocks []span // in which the clocks were behind by about the length of the span
	pauses      map[string][]span
	requests    map[string][]time.Time

	seen      sync.Mutex
	processes map[*machine]*process
	periods   []period
	claimed   map[int64]time.Time // by the Unix time of a tick
	runs      map[string][]*execution
	lateRuns  []*execution // of all jobs
	reports   map[string][]report
}

func newHistory() *history {
	return &history{
		pauses: map[string][]span{}, requests: map[string][]time.Time{}, processes: map[*machine]*process{},
		runs: map[string][]*execution{}, reports: map[string][]report{}, claimed: map[int64]time.Time{},
	}
}

// disturb begins a trouble, which lasts until recovery after the call of end.
func (h *history) disturb(recovery time.Duration) (end func()) {
	from := time.Now()
	if !h.isCalm(from) { // it interrupts a recovery
		recovery = recoveryTime
	}
	return func() { h.troubles = append(h.troubles, span{from, time.Now().Add(recovery)}) }
}

func (h *history) noteProcess(m *machine, change func(*process)) {
	h.seen.Lock()
	defer h.seen.Unlock()
	if h.processes[m] == nil {
		h.processes[m] = &process{name: m.name, signalled: forever, died: forever}
	}
	change(h.processes[m])
}

func (h *history) noteFile(m *machine, f file) {
	h.noteProcess(m, func(p *process) {
		p.file = f
		if len(h.periods) > 0 && h.current().process == p {
			h.beginPeriod(p)
		}
	})
}

func (h *history) current() *period { return &h.periods[len(h.periods)-1] }

func (h *history) beginPeriod(p *process) {
	if len(h.periods) > 0 {
		h.current().to = time.Now()
	}
	lines := map[string]*version{}
	for _, v := range p.file {
		lines[v.job()] = v
	}
	h.periods = append(h.periods, period{span{time.Now(), forever}, p, lines})
}

func (h *history) noteRun(m *machine, v *version, r Run) (ended func(error)) {
	e := &execution{span: span{time.Now(), forever}, Run: r, version: v}
	h.noteProcess(m, func(p *process) {
		e.process = p
		if m.dead.Load() {
			return
		}
		h.runs[v.job()] = append(h.runs[v.job()], e)
		if e.from.Sub(e.Tick) >= time.Second+v.options.Jitter {
			h.lateRuns = append(h.lateRuns, e)
		}
	})
	return func(err error) {
		h.seen.Lock()
		defer h.seen.Unlock()
		if !m.dead.Load() {
			e.to = time.Now()
			e.err = err
			e.skew = time.Duration(m.skew.Load())
		}
	}
}

func (h *history) noteClaim(tick time.Time) {
	h.seen.Lock()
	defer h.seen.Unlock()
	if h.claimedAt(tick).IsZero() {
		h.claimed[tick.Unix()] = time.Now()
	}
}

func (h *history) claimedAt(tick time.Time) time.Time { return h.claimed[tick.Unix()] }

func (h *history) noteLog(m *machine, r slog.Record) {
	switch {
	case strings.Contains(r.Message, "this process is active"):
		h.noteProcess(m, h.beginPeriod)
	case strings.Contains(r.Message, "shares the run"), strings.Contains(r.Message, "exclusive line is skipped"):
		values := map[string]slog.Value{}
		for a := range r.Attrs {
			values[a.Key] = a.Value
		}
		h.noteReport(values["name"].String(), around(values["tick"].Time(), 0), "shared")
	}
}

var timeInNotice = regexp.MustCompile(`\d{4}-\d\d-\d\d \d\d:\d\d:\d\d`)

func (h *history) noteNotice(n Notice) {
	var ticks span
	for i, text := range timeInNotice.FindAllString(n.Text, 2) {
		ticks.to, _ = time.Parse(time.DateTime, text)
		if i == 0 {
			ticks.from = ticks.to
		}
	}
	h.noteReport(n.Name, ticks, n.Text)
}

func (h *history) noteReport(name string, ticks span, text string) {
	h.seen.Lock()
	defer h.seen.Unlock()
	h.reports[name] = append(h.reports[name], report{time.Now(), ticks, text})
}

// settledFile returns the active file, or nil if things have not settled.
func (h *history) settledFile() file {
	h.seen.Lock()
	defer h.seen.Unlock()
	if !h.isCalm(time.Now()) || time.Since(h.current().from) < reactionTime {
		return nil
	}
	return h.current().process.file
}

// hasSettledClaim reports whether things have settled, and a time of the active file was claimed. A
// clock that is set back then makes no earlier time due.
func (h *history) hasSettledClaim() bool {
	if h.settledFile() == nil {
		return false
	}
	h.seen.Lock()
	defer h.seen.Unlock()
	for tick := range h.claimed {
		if tick > h.current().from.Unix() {
			return true
		}
	}
	return false
}

func (h *history) hadWrongClock(t time.Time) bool {
	return around(t, reactionTime).meetsAny(h.wrongClocks)
}

func (h *history) isCalm(t time.Time) bool { return !around(t, reactionTime).meetsAny(h.troubles) }

// uncertain returns the span from the last calm moment before t to the first one after it.
func (h *history) uncertain(t time.Time) span {
	s := around(t, reactionTime)
	for _, trouble := range h.troubles {
		if trouble.meets(s) && trouble.to.Add(reactionTime).After(s.to) {
			s.to = trouble.to.Add(reactionTime)
		}
	}
	for _, trouble := range slices.Backward(h.troubles) {
		if trouble.meets(s) && trouble.from.Add(-reactionTime).Before(s.from) {
			s.from = trouble.from.Add(-reactionTime)
		}
	}
	return s
}

// isInterrupted reports whether a process has stopped being active before it could record what it
// did at t. Its successor then knows neither that run's hold nor a shared time.
func (h *history) isInterrupted(t time.Time) bool {
	writing := span{t, t.Add(writeTime)}
	for i, p := range h.periods[1:] {
		if writing.has(p.from) && p.process != h.periods[i].process && h.isCatchingUp(t) {
			return true
		}
	}
	for _, p := range h.processes {
		if writing.has(p.died) || slices.ContainsFunc(p.outages, func(s span) bool { return writing.has(s.from) }) {
			return true
		}
	}
	return false
}

// keepsItsTimes reports whether each active file in s has the line, with the times of v.
func (h *history) keepsItsTimes(v *version, s span) bool {
	return !slices.ContainsFunc(h.periods, func(p period) bool {
		return p.meets(s) && (p.lines[v.job()] == nil || p.lines[v.job()].times != v.times)
	})
}

func (h *history) isRequested(name string, tick time.Time) bool {
	return slices.ContainsFunc(h.requests[name], tick.Equal)
}

// isCatchingUp reports whether a run that has started late may hold up a time at t.
func (h *history) isCatchingUp(t time.Time) bool {
	return slices.ContainsFunc(h.lateRuns, func(e *execution) bool {
		isOver := t.Sub(e.to) >= remoteTime && e.err != ErrLeft
		return !isOver && e.Tick.Before(t) && t.Sub(e.from) < longestWait
	})
}
