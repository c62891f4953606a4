package experiment

import (
	"encoding/csv"
	"fmt"
	"io"
	"slices"
)

// pointKey identifies a point by the values of both parameters.
type pointKey struct{ value, by string }

// simulationsOf returns the measures of a point, in the order of their seeds.
func (r *Result) simulationsOf(p *Point) []measure { return r.simulations[pointKey{p.Value, p.By}] }

// alone returns the point that a single simulation would give.
func (m *measure) alone() *Point {
	var sum measure
	sum.add(m)
	return new(sum.point())
}

// builtIn returns the samples of one simulation, except those of [Trial.Record].
//
// Each failover is a sample, and each other measure has one for the simulation.
func (m *measure) builtIn() []sample {
	p := m.alone()
	all := []sample{
		{"hours", p.Hours},
		{"leaderless", ifMeasured(p.Hours, p.Leaderless)},
		{"needless", float64(p.Needless)},
		{"needless_per_hour", ifMeasured(p.Hours, p.NeedlessPerHour)},
		{"calls_per_second", ifMeasured(p.Hours, p.CallsPerSecond)},
		{"pauses", float64(p.Pauses)},
		{"pauses_lost", ifMeasured(p.Pauses, p.PausesLost)},
		{"faults", float64(p.Faults)},
		{"overlaps", float64(p.Overlaps)},
		{"overlap", ifMeasured(p.Overlaps, p.Overlap)},
		{"writes", float64(p.Writes)},
		{"stale_refused", float64(p.StaleRefused)},
		{"stale_accepted", float64(p.StaleAccepted)},
	}
	for _, d := range m.Failovers {
		all = append(all, sample{"failover", d.Seconds()})
	}
	return slices.DeleteFunc(all, func(s sample) bool { return s.value == noValue })
}

// writeSamples writes a row of CSV for each sample. The column source tells a user's metric from a
// built-in one of the same name.
func (r *Result) writeSamples(w io.Writer) error {
	rows := [][]string{{"value", "x", "by", "seed", "source", "metric", "sample"}}
	for _, p := range r.Points {
		for i, m := range r.simulationsOf(&p) {
			seed := fmt.Sprint(r.Seed + uint64(i))
			add := func(source string, samples []sample) {
				for _, s := range samples {
					rows = append(rows, []string{p.Value, fmt.Sprint(p.X), p.By, seed, source, s.metric, fmt.Sprint(s.value)})
				}
			}
			add("built-in", m.builtIn())
			add("recorded", m.Samples)
		}
	}
	return csv.NewWriter(w).WriteAll(rows)
}

// spread returns the 5th and 95th percentile of a line at a point: of the samples of a user's metric,
// and otherwise of the single simulations. Both are zero where the line has no value.
func (r *Result) spread(l line, p *Point) (low, high float64) {
	if l.y(p) == noValue {
		return 0, 0
	}
	var values []float64
	for _, m := range r.simulationsOf(p) {
		for _, single := range m.parts(l.recorded) {
			single.By = p.By
			if v := l.y(single); v != noValue {
				values = append(values, v)
			}
		}
	}
	slices.Sort(values)
	return percentile(values, 0.05), percentile(values, 0.95)
}

// parts returns a point for each recorded sample, or else one for the whole simulation.
func (m *measure) parts(recorded bool) (points []*Point) {
	if !recorded {
		return []*Point{m.alone()}
	}
	for _, s := range m.Samples {
		points = append(points, &Point{Metrics: map[string]float64{s.metric: s.value}})
	}
	return points
}
