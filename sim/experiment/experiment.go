package experiment

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"runtime"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/simba-go/simba/sim"
	"github.com/simba-go/simba/sim/timeline"
)

// Experiment runs many simulations for each value of a parameter, or for each pair of values of two.
// The same experiment always gives the same result.
type Experiment struct {
	Setup Setup  // the values that do not vary; start with [Defaults]
	X     Axis   // the parameter on the horizontal axis
	By    Axis   // an optional second parameter with up to 6 values, each of which gets a line
	Seeds int    // the number of simulations for each point
	From  uint64 // the first seed
	// Steps is a scenario that takes the place of the built-in faults. It is called once for each
	// simulation, on several goroutines at the same time.
	Steps func(t *Trial)
	// Progress is called after each simulation, one call at a time. It may be nil.
	Progress func(done, all int)
}

// Axis is a parameter with the values to try.
type Axis struct {
	// Parameter is one of [Parameters]. With Steps it may be any other name; see [Trial.Value].
	Parameter string
	// Values are written like "2s", "5%" or "3". If it is empty, a built-in parameter has defaults.
	Values []string
}

// Failure is a simulation in which an invariant was violated.
type Failure struct {
	Kind, Value string // the parameter and its value
	Seed        uint64 // of the simulation
	Err         error  // a [*sim.Violation]
}

// Error names the experiment, the value and the seed.
func (e *Failure) Error() string {
	return fmt.Sprintf("experiment %s, value %s, seed %d: %v", e.Kind, e.Value, e.Seed, e.Err)
}

// Unwrap returns the violation.
func (e *Failure) Unwrap() error { return e.Err }

// Validate returns the error that Run would return for an invalid value.
func (e Experiment) Validate() error {
	_, err := e.grid()
	return err
}

// Run runs all simulations, one on each processor. If one violates an invariant, the error is the
// [*Failure] with the first value and the smallest seed.
func (e Experiment) Run(ctx context.Context) (*Result, error) {
	g, err := e.grid()
	if err != nil {
		return nil, err
	}
	r := &Result{
		Kind: e.X.Parameter, By: e.By.Parameter, Seed: e.From, Version: version(),
		Parameters: e.Setup.recorded(e.Steps != nil), parameter: g.x, base: e.Setup,
		simulations: make(map[pointKey][]measure),
	}
	delete(r.Parameters, r.Kind)
	delete(r.Parameters, r.By)
	var mu sync.Mutex
	done := 0
	progress := func() {
		mu.Lock()
		defer mu.Unlock()
		if done++; e.Progress != nil {
			e.Progress(done, len(g.cells)*e.Seeds)
		}
	}
	for _, c := range g.cells {
		p, measures, err := e.runCell(ctx, c, progress)
		if err != nil {
			return nil, err
		}
		markOwnLatency(r.Parameters, measures...)
		r.Points = append(r.Points, p)
		r.simulations[pointKey{p.Value, p.By}] = measures
	}
	return r, nil
}

// runCell adds the simulations up in the order of their seeds, so that rounding is the same each time.
func (e Experiment) runCell(ctx context.Context, c cell, progress func()) (Point, []measure, error) {
	measures, errs := make([]measure, e.Seeds), make([]error, e.Seeds)
	var workers errgroup.Group
	workers.SetLimit(runtime.GOMAXPROCS(0))
	for i := 0; i < e.Seeds && ctx.Err() == nil; i++ {
		workers.Go(func() error {
			measures[i], errs[i] = run(c.setup, e.From+uint64(i))
			progress()
			return nil
		})
	}
	if workers.Wait(); ctx.Err() != nil {
		return Point{}, nil, ctx.Err()
	}
	var all measure
	for i, err := range errs {
		if err != nil {
			return Point{}, nil, &Failure{e.X.Parameter, e.describe(c), e.From + uint64(i), err}
		}
		all.add(&measures[i])
	}
	p := all.point()
	p.Value, p.X, p.By, p.Outside = c.x.text, c.x.number, c.by.text, c.setup.Outside()
	return p, measures, nil
}

// describe returns the values of a cell.
func (e Experiment) describe(c cell) string {
	if e.By.Parameter == "" {
		return c.x.text
	}
	return fmt.Sprintf("%s with %s=%s", c.x.text, e.By.Parameter, c.by.text)
}

// Timeline repeats the simulation with these values and this seed, and writes it as a web page, even
// if it violates an invariant. by is ignored without a second parameter.
func (e Experiment) Timeline(w io.Writer, x, by string, seed uint64) error {
	e.X.Values, e.By.Values, e.Seeds = []string{x}, []string{by}, 1
	g, err := e.grid()
	if err != nil {
		return err
	}
	c := g.cells[0]
	page := timeline.Run{Title: fmt.Sprintf("%s=%s, seed %d", e.X.Parameter, e.describe(c), seed), About: "Simba " + version()}
	s := newSimulation(c.setup, seed)
	s.Log(func(entry sim.Entry) { page.Entries = append(page.Entries, entry) })
	if _, err := s.run(); err != nil && !errors.As(err, &page.Violation) {
		return err
	}
	texts := c.setup.recorded(e.Steps != nil)
	markOwnLatency(texts, s.measure)
	for _, name := range slices.Sorted(maps.Keys(texts)) {
		page.Params = append(page.Params, timeline.Param{Name: name, Value: texts[name]})
	}
	page.Length = time.Duration(s.Now())
	return timeline.Write(w, page)
}
