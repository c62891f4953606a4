package experiment

import (
	"cmp"
	"fmt"
	"math"
	"slices"
)

const maxSeeds = 1_000_000

// grid has the points of an experiment, sorted by the second parameter and then by the first.
type grid struct {
	x     *parameter
	cells []cell
}

type cell struct {
	x, by value
	setup Setup
}

type value struct {
	text   string
	number float64
}

func (e Experiment) grid() (*grid, error) {
	if e.Seeds < 1 || e.Seeds > maxSeeds {
		return nil, fmt.Errorf("seeds is %d, want from 1 to %d", e.Seeds, maxSeeds)
	}
	x, xs, err := e.resolve(e.X)
	if err != nil {
		return nil, err
	}
	if x.log && xs[0].number == 0 {
		return nil, fmt.Errorf("%s has the value %q, want values above zero: the axis is logarithmic", x.name, xs[0].text)
	}
	by, bys := &parameter{set: func(*Setup, float64) {}}, []value{{}}
	if e.By.Parameter != "" {
		if by, bys, err = e.resolve(e.By); err != nil {
			return nil, err
		}
		if by.name == x.name || len(bys) > len(symbols) {
			return nil, fmt.Errorf("the second parameter is %s with %d values, want one other than %s with at most %d", by.name, len(bys), x.name, len(symbols))
		}
	}
	base := e.Setup
	if base.steps, base.faults = e.Steps, x.faults; x.faults == nil || by.name == "jump" {
		base.faults = by.faults
	}
	g := &grid{x: x}
	for _, second := range bys {
		for _, first := range xs {
			c := cell{first, second, base}
			c.setup.varied = map[string]float64{x.name: first.number, by.name: second.number}
			x.set(&c.setup, first.number)
			by.set(&c.setup, second.number)
			if err := c.setup.Validate(); err != nil {
				return nil, fmt.Errorf("%s=%s: %w", x.name, e.describe(c), err)
			}
			g.cells = append(g.cells, c)
		}
	}
	return g, nil
}

// resolve returns the parameter of an axis, and its values in ascending order.
func (e Experiment) resolve(a Axis) (*parameter, []value, error) {
	p, err := findParameter(a.Parameter)
	if err != nil {
		if e.Steps == nil || a.Parameter == "" || len(a.Values) == 0 {
			return nil, nil, err
		}
		p = customParameter(a.Parameter, a.Values[0])
	}
	if len(a.Values) == 0 {
		a.Values = p.values
	}
	values := make([]value, len(a.Values))
	for i, text := range a.Values {
		number, err := p.unit.parse(text)
		if err != nil || !(number >= 0) || math.IsInf(number, 0) {
			return nil, nil, fmt.Errorf("%s has the value %q, want %s", p.name, text, p.unit.want)
		}
		values[i] = value{text, number}
	}
	slices.SortFunc(values, func(a, b value) int { return cmp.Compare(a.number, b.number) })
	return p, values, nil
}

// customParameter returns a parameter that only the user's scenario reads. example is one of
// its values.
func customParameter(name, example string) *parameter {
	axis := name
	if _, err := parseShare(example); err != nil {
		axis += " [s]"
	}
	parse := func(text string) (float64, error) {
		if x, err := parseShare(text); err == nil {
			return x, nil
		}
		return parseSeconds(text)
	}
	return &parameter{
		name: name, about: "a parameter of the scenario", title: name, axis: axis,
		unit: unit{parse, number, 1, "a number, a share or a duration, not below zero"},
		set:  func(*Setup, float64) {}, charts: []chart{leaderless, needless, calls, failover},
	}
}
