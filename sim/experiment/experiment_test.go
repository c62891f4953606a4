package experiment

import (
	"bytes"
	"encoding/xml"
	"errors"
	"html"
	"io"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/sim"
)

// TestTermTracker compares the computed times with those of a test that reads all terms
// every millisecond, in a simulation with two leaders at once.
func TestTermTracker(t *testing.T) {
	s := Defaults()
	s.Lease, s.Drift, s.Faults, s.Every = 2*time.Second, 0.2, 4, 5*time.Second
	s.faults = []fault{(*simulation).cut, (*simulation).crash}
	var leaderless, overlap time.Duration
	look := func(s *simulation) {
		n := 0
		for _, client := range s.Clients {
			if e := client.Elections[job]; e != nil && e.Leads() {
				n++
			}
		}
		if n == 0 {
			leaderless += time.Millisecond
		}
		if n > 1 {
			overlap += time.Millisecond
		}
	}
	looking := false
	watch := func(s *simulation, _ *sim.Client) {
		if looking {
			return
		}
		looking = true
		var tick func()
		tick = func() {
			if s.terms.measuring {
				look(s)
				s.In(time.Millisecond, tick)
			}
		}
		tick()
	}
	s.faults = append([]fault{watch}, s.faults...)
	m, err := run(s, 3)
	if err != nil {
		t.Fatal(err)
	}
	near := func(what string, got, want time.Duration) {
		if got == 0 || (got-want).Abs() > 20*time.Millisecond {
			t.Errorf("%s: the tracker measured %v, and the test %v: want some, and a difference of 20ms at most", what, got, want)
		}
	}
	near("without a leader", m.Leaderless, leaderless)
	near("with two", m.Overlap, overlap)
	if m.Overlaps == 0 || m.Time < 20*time.Second {
		t.Errorf("measured %+v; want overlaps in more than 20s", m)
	}
}

// runSweep runs a small experiment.
func runSweep(t *testing.T, name string, seeds int, texts ...string) *Result {
	t.Helper()
	b := Defaults()
	b.Every = 20 * time.Second
	r, err := Experiment{Setup: b, X: Axis{name, texts}, Seeds: seeds, From: 1}.Run(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// TestFailover: after a crash another client leads within a lease and two messages.
func TestFailover(t *testing.T) {
	r := runSweep(t, "lease", 5, "10s", "2s")
	for i, lease := range []float64{2, 10} {
		p := r.Points[i]
		if p.X != lease || p.Failovers != 20 {
			t.Fatalf("point %d has the value %v and %d failovers, want %v and 20", i, p.X, p.Failovers, lease)
		}
		if p.FailoverP50 < lease/2 || p.FailoverMax > lease+0.1 || p.FailoverP50 > p.FailoverP99 || p.FailoverP99 > p.FailoverMax {
			t.Errorf("with a lease of %vs, failovers take %v, %v and %v", lease, p.FailoverP50, p.FailoverP99, p.FailoverMax)
		}
		if p.Leaderless <= 0 || p.Leaderless > 0.3 || p.CallsPerSecond <= 0 || p.Overlaps > 0 || p.Outside {
			t.Errorf("with a lease of %vs: %+v", lease, p)
		}
	}
	if r.Points[0].CallsPerSecond < 3*r.Points[1].CallsPerSecond {
		t.Errorf("a fifth of the lease takes %v calls a second, and the whole one %v", r.Points[0].CallsPerSecond, r.Points[1].CallsPerSecond)
	}
}

// TestDrift: within the bound there is one leader at a time. Beyond it there are two, for
// about as long as the deadline's formula gives.
func TestDrift(t *testing.T) {
	r := runSweep(t, "drift", 4, "0%", "1%", "20%")
	for _, p := range r.Points[:2] {
		if p.Overlaps > 0 || p.Overlap > 0 || p.Outside {
			t.Errorf("with a drift of %s within the bound: %+v", p.Value, p)
		}
	}
	p := r.Points[2]
	local := Defaults().Lease.Seconds()*(1-0.01) - 0.05
	if want := local/(1-0.2) - Defaults().Lease.Seconds(); p.Overlap < want-0.1 || p.Overlap > want+0.1 {
		t.Errorf("two lead for %vs at once, want about %vs", p.Overlap, want)
	}
	if !p.Outside || p.Overlaps == 0 || p.OverlapSimulations == 0 || p.StaleAccepted == 0 || p.StaleRefused == 0 {
		t.Errorf("with a drift of 20%%: %+v; want overlaps and stale writes", p)
	}
}

// TestJump: if a jump of the store's clock ends a lease, two clients lead at once.
func TestJump(t *testing.T) {
	r := runSweep(t, "jump", 4, "0s", "1s", "20s")
	for _, p := range r.Points[:2] {
		if p.Overlaps > 0 || p.Needless > 0 {
			t.Errorf("with a jump of %s, which no lease notices: %+v", p.Value, p)
		}
	}
	if p := r.Points[2]; p.Overlaps == 0 || p.Needless == 0 || p.StaleAccepted == 0 || p.StaleRefused == 0 {
		t.Errorf("with a jump of 20s: %+v; want overlaps, terms lost and stale writes", p)
	}
}

// TestSmallerTokenBeginsLater: with this seed the clock jumps just after the store has
// granted a lease, and the next holder's answer arrives first. So the term with the smaller
// token begins later. The resource that checks tokens refuses its writes all the same.
func TestSmallerTokenBeginsLater(t *testing.T) {
	g, err := Experiment{Setup: Defaults(), X: Axis{"jump", []string{"9s"}}, Seeds: 1}.grid()
	if err != nil {
		t.Fatal(err)
	}
	if m, err := run(g.cells[0].setup, 43); err != nil || m.Overlaps == 0 {
		t.Errorf("%d overlaps, error %v; want some, and no error", m.Overlaps, err)
	}
}

// TestBackendTokensGrow: a smaller token is a violation, even where clocks jump.
func TestBackendTokensGrow(t *testing.T) {
	s := Defaults()
	s.Jump = time.Second
	w := &simulation{Cluster: s.cluster(sim.Random(1)), setup: s}
	w.checkTokens([]backend.Outcome{{Won: true, Token: 2}, {Token: 1}, {Won: true, Token: 2}})
	if err := w.Err(); err != nil {
		t.Errorf("the same token twice: %v", err)
	}
	w.checkTokens([]backend.Outcome{{Won: true, Token: 1}})
	var v *sim.Violation
	if !errors.As(w.Err(), &v) || v.Invariant != sim.TokensIncrease {
		t.Errorf("a smaller token: %v, want a violation", w.Err())
	}
}

// TestPauses: a short pause never costs the term, and one that is longer than a lease always
// does.
func TestPauses(t *testing.T) {
	r := runSweep(t, "pause", 4, "3s", "11s")
	short, long := r.Points[0], r.Points[1]
	if short.Pauses != 48 {
		t.Errorf("there were %v short pauses, want 48", short.Pauses)
	}
	if short.PausesLost != 0 || short.Failovers > 0 {
		t.Errorf("short pauses have cost terms: %+v", short)
	}
	if long.PausesLost != 1 {
		t.Errorf("not each long pause has cost the term: %+v", long)
	}
}

// TestLoss: lost messages cost terms, and time without a leader.
func TestLoss(t *testing.T) {
	r := runSweep(t, "loss", 4, "0", "30%")
	if none, some := r.Points[0], r.Points[1]; none.Needless > 0 || some.Needless == 0 || some.Leaderless <= none.Leaderless {
		t.Errorf("got %+v and %+v, want terms that are lost, and more time without a leader", none, some)
	}
}

// TestViolation: a violation ends an experiment, and the error names its seed.
func TestViolation(t *testing.T) {
	violate := func(t *Trial) { t.Violate(sim.OneValidTerm, "for a test") }
	_, err := Experiment{Setup: Defaults(), X: Axis{"lease", []string{"10s"}}, Seeds: 2, From: 7, Steps: violate}.Run(t.Context())
	var f *Failure
	var v *sim.Violation
	if !errors.As(err, &f) || !errors.As(err, &v) || f.Seed != 7 || !strings.HasPrefix(err.Error(), "experiment lease, value 10s, seed 7: ") {
		t.Errorf("got %v, want a failure with its seed and violation", err)
	}
}

// checkFigure checks that a figure is an SVG image, and has the texts.
func checkFigure(t *testing.T, figure []byte, texts ...string) {
	t.Helper()
	for d := xml.NewDecoder(bytes.NewReader(figure)); ; {
		if _, err := d.Token(); errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			t.Fatalf("the figure is not XML: %v", err)
		}
	}
	for _, text := range texts {
		if !bytes.Contains(figure, []byte(">"+text+"<")) {
			t.Errorf("the figure does not contain %q", text)
		}
	}
	if bytes.Contains(figure, []byte("NaN")) || bytes.Contains(figure, []byte("Inf")) {
		t.Error("the figure has a point that is not a number")
	}
}

// TestEveryParameter runs a small experiment with each parameter.
func TestEveryParameter(t *testing.T) {
	base := Defaults()
	base.Faults, base.Every = 3, 10*time.Second
	for _, p := range parameters {
		r, err := Experiment{Setup: base, X: Axis{Parameter: p.name}, Seeds: 1}.Run(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		var table bytes.Buffer
		r.Print(&table)
		if !strings.HasPrefix(table.String(), p.name+": "+p.about) || !strings.Contains(table.String(), p.values[0]) {
			t.Errorf("the table of %s is:\n%s", p.name, &table)
		}
		checkFigure(t, []byte(r.figure()), html.EscapeString(p.title), p.axis)
	}
}

// TestRoundTicks: an axis has three to six ticks, whatever its range.
func TestRoundTicks(t *testing.T) {
	for top := 0.001; top < 10000; top *= 1.1 {
		if ticks := roundTicks(top); len(ticks) < 3 || len(ticks) > 6 || ticks[len(ticks)-1] > 1.001*top {
			t.Errorf("ticks %v up to %v", ticks, top)
		}
	}
}

// TestDocumented: docs/experiments.md names each experiment.
func TestDocumented(t *testing.T) {
	page, err := os.ReadFile("../../docs/experiments.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range parameterNames() {
		if !bytes.Contains(page, []byte("`"+name+"`")) {
			t.Errorf("%q is not named in docs/experiments.md", name)
		}
	}
}

// A term that a scenario's own fault has ended was not lost without need.
func TestFaultsOfAScenarioAreNotNeedless(t *testing.T) {
	const long = 15 * time.Second
	for name, fault := range map[string]func(*Trial, *sim.Client){
		"pause":  func(t *Trial, c *sim.Client) { c.Pause(); t.RunFor(long); c.Resume() },
		"sleep":  func(t *Trial, c *sim.Client) { c.Suspend(); t.RunFor(long); c.Wake() },
		"cut":    func(t *Trial, c *sim.Client) { t.Net.CutOneWay(t.Store, c.Node); t.RunFor(long); t.Net.ClearFaults() },
		"outage": func(t *Trial, _ *sim.Client) { t.StopStore(); t.RunFor(long); t.StartStore() },
	} {
		r, err := Experiment{Setup: Defaults(), X: Axis{"lease", []string{"10s"}}, Seeds: 2, Steps: func(t *Trial) {
			fault(t, t.Leader(Job))
			t.RunFor(time.Minute)
			t.Record("terms", float64(t.Monitor.Occurred[sim.TermBegun]))
		}}.Run(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if p := r.Points[0]; p.Metrics["terms"] != 2 || p.Needless != 0 || r.Parameters["pause"] != "" {
			t.Errorf("%s: %v terms, %d needless losses, parameters %v; want 2, 0, and none of the built-in faults", name, p.Metrics["terms"], p.Needless, r.Parameters)
		}
	}
}
