package experiment

import (
	"fmt"
	"html"
	"math"
	"slices"
	"strconv"
	"strings"
)

// chart is one of the charts of a figure.
type chart struct {
	title, unit string
	lines       []line
}

// line is a line of a chart.
type line struct {
	name     string // in the legend; empty if the chart has no other line
	y        func(p *Point) float64
	recorded bool // it shows a metric of [Trial.Record]
}

var (
	failover = chart{"Failover after a crash", "s", []line{
		{name: "longest", y: func(p *Point) float64 { return ifMeasured(p.Failovers, p.FailoverMax) }},
		{name: "99th percentile", y: func(p *Point) float64 { return ifMeasured(p.Failovers, p.FailoverP99) }},
		{name: "median", y: func(p *Point) float64 { return ifMeasured(p.Failovers, p.FailoverP50) }},
	}}
	leaderless = chart{"Time without a leader", "% of the time", []line{
		{y: func(p *Point) float64 { return ifMeasured(p.Hours, 100*p.Leaderless) }},
	}}
	needless = chart{"Terms lost without need", "per hour", []line{
		{y: func(p *Point) float64 { return ifMeasured(p.Hours, p.NeedlessPerHour) }},
	}}
	calls = chart{"Calls to the store", "per second", []line{
		{y: func(p *Point) float64 { return ifMeasured(p.Hours, p.CallsPerSecond) }},
	}}
	pauses = chart{"Pauses that cost the term", "% of the pauses", []line{
		{y: func(p *Point) float64 { return ifMeasured(p.Pauses, 100*p.PausesLost) }},
	}}
	overlaps = chart{"Faults that led to two leaders at once", "% of the faults", []line{
		{y: func(p *Point) float64 { return ifMeasured(p.Faults, 100*p.OverlapsPerFault) }},
	}}
	overlap = chart{"Time with two leaders, after such a fault", "s, mean", []line{
		{y: func(p *Point) float64 { return ifMeasured(p.Overlaps, p.Overlap) }},
	}}
	stale = chart{"Accepted stale writes", "per hour", []line{
		{name: "without a check of tokens", y: func(p *Point) float64 { return ifMeasured(p.Hours, ratio(float64(p.StaleAccepted), p.Hours)) }},
		{name: "with a check", y: func(p *Point) float64 { return ifMeasured(p.Hours, 0) }}, // otherwise the experiment would have failed
	}}
)

// The size of the plotting area of a chart, in a figure of 1000 x 720.
const plotWidth, plotHeight = 400, 210

// The colours can be told apart by readers with colour blindness (Okabe and Ito), and the
// markers without any colour.
const figureHead = `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 1000 720" font-family="system-ui, sans-serif" font-size="13" fill="#222">
<style>
	polyline { fill: none; stroke-width: 2 }
	.grid { stroke: #ddd }
	.mark { stroke: #666; stroke-dasharray: 5 4 }
	.c0 { stroke: #0072b2; marker: url(#m0) }
	.c1 { stroke: #e69f00; marker: url(#m1) }
	.c2 { stroke: #d55e00; marker: url(#m2) }
	.c3 { stroke: #009e73; marker: url(#m3) }
	.c4 { stroke: #cc79a7; marker: url(#m4) }
	.c5 { stroke: #000; marker: url(#m5) }
	.spread { marker: none; opacity: 0.6 }
</style>
<marker id="m0" viewBox="-5 -5 10 10" markerWidth="4" markerHeight="4"><circle r="4" fill="#0072b2"/></marker>
<marker id="m1" viewBox="-5 -5 10 10" markerWidth="4" markerHeight="4"><path d="M-4-4h8v8h-8z" fill="#e69f00"/></marker>
<marker id="m2" viewBox="-5 -5 10 10" markerWidth="4" markerHeight="4"><path d="M0-5l5 9h-10z" fill="#d55e00"/></marker>
<marker id="m3" viewBox="-5 -5 10 10" markerWidth="4" markerHeight="4"><path d="M0-5l5 5-5 5-5-5z" fill="#009e73"/></marker>
<marker id="m4" viewBox="-5 -5 10 10" markerWidth="4" markerHeight="4"><path d="M0 5l5-9h-10z" fill="#cc79a7"/></marker>
<marker id="m5" viewBox="-5 -5 10 10" markerWidth="4" markerHeight="4"><path d="M5 0l-9 5v-10z" fill="#000"/></marker>
<rect width="100%" height="100%" fill="#fff"/>
`

// symbols are the markers in the legend.
var symbols = []string{
	`<tspan fill="#0072b2">●</tspan>`, `<tspan fill="#e69f00">■</tspan>`, `<tspan fill="#d55e00">▲</tspan>`,
	`<tspan fill="#009e73">◆</tspan>`, `<tspan fill="#cc79a7">▼</tspan>`, `<tspan fill="#000">►</tspan>`,
}

// figure returns the charts of an experiment as an SVG image.
func (r *Result) figure() string {
	var b strings.Builder
	b.WriteString(figureHead)
	fmt.Fprintf(&b, "<text x=\"500\" y=\"32\" text-anchor=\"middle\" font-size=\"20\">%s</text>\n", html.EscapeString(r.parameter.title))
	text(&b, 500, 54, "middle", fmt.Sprintf("%d simulations for each value; bars: 5th to 95th percentile; seed %d; %s", r.Points[0].Simulations, r.Seed, "Simba "+r.Version))
	text(&b, 500, 706, "middle", r.others())
	for i, c := range r.charts() {
		fmt.Fprintf(&b, "<g transform=\"translate(%d %d)\">\n", 70+i%2*490, 120+i/2*310)
		r.draw(&b, c)
		b.WriteString("</g>\n")
	}
	b.WriteString("</svg>\n")
	return b.String()
}

// noValue is the value of a line at a point that does not belong to it, or has no measurement.
const noValue = -1

// ifMeasured returns value, or noValue if the count or time on which it is based is zero.
func ifMeasured[T int | float64](basis T, value float64) float64 {
	if basis == 0 {
		return noValue
	}
	return value
}

// charts returns up to four charts that have values, those of the user's metrics first.
func (r *Result) charts() (all []chart) {
	for _, name := range r.metrics() {
		all = append(all, chart{name, "mean", []line{{recorded: true, y: func(p *Point) float64 {
			if mean, ok := p.Metrics[name]; ok {
				return mean
			}
			return noValue
		}}}})
	}
	for _, c := range r.parameter.charts {
		if slices.ContainsFunc(r.Points, func(p Point) bool { return c.lines[0].y(&p) != noValue }) {
			all = append(all, c)
		}
	}
	all = all[:min(len(all), 4)]
	if r.By != "" {
		for i := range all {
			all[i] = r.split(all[i])
		}
	}
	return all
}

// split returns a chart with the first line of c, once for each value of the second parameter.
func (r *Result) split(c chart) chart {
	first := c.lines[0]
	if c.lines = nil; first.name != "" {
		c.title += ", " + first.name
	}
	for _, of := range slices.CompactFunc(slices.Clone(r.Points), func(a, b Point) bool { return a.By == b.By }) {
		c.lines = append(c.lines, line{name: of.By, recorded: first.recorded, y: func(p *Point) float64 {
			if p.By != of.By {
				return noValue
			}
			return first.y(p)
		}})
	}
	c.lines[0].name = r.By + " " + c.lines[0].name
	return c
}

// others lists the values that do not vary, except zeros.
func (r *Result) others() string {
	var all []string
	for _, p := range parameters {
		if text, ok := r.Parameters[p.name]; ok && p.get(&r.base) != 0 {
			all = append(all, p.name+" "+text)
		}
	}
	return strings.Join(all, ", ")
}

// draw draws a chart. The origin is the upper left corner of its plotting area.
func (r *Result) draw(b *strings.Builder, c chart) {
	x, ticks := r.xAxis()
	for _, t := range ticks {
		fmt.Fprintf(b, `<path class="grid" d="M%.1f 0V%d"/>`, x(t), plotHeight)
		text(b, x(t), plotHeight+18, "middle", number(t))
	}
	text(b, plotWidth/2, plotHeight+38, "middle", r.parameter.axis)

	top := 0.0
	for _, l := range c.lines {
		for i := range r.Points {
			_, high := r.spread(l, &r.Points[i])
			top = max(top, high, l.y(&r.Points[i]))
		}
	}
	if top == 0 {
		top = 1
	}
	y := func(v float64) float64 { return plotHeight * (1 - v/(1.05*top)) }
	for _, t := range roundTicks(top) {
		fmt.Fprintf(b, `<path class="grid" d="M0 %.1fH%d"/>`, y(t), plotWidth)
		text(b, -8, y(t)+4, "end", number(t))
	}

	legend := ""
	if mark := r.parameter.mark; mark != nil {
		at, name := mark(&r.base)
		if px := x(at * r.parameter.unit.scale); px >= 0 && px <= plotWidth {
			fmt.Fprintf(b, `<path class="mark" d="M%.1f 0V%d"/>`, px, plotHeight)
			legend = "┆ " + name
		}
	}
	for i, l := range slices.Backward(c.lines) { // the first line on top
		for _, p := range r.Points {
			if low, high := r.spread(l, &p); low < high {
				fmt.Fprintf(b, `<path class="c%d spread" d="M%.1f %.1fm-4 0h8m-4 0V%.1fm-4 0h8"/>`,
					i, x(p.X*r.parameter.unit.scale), y(low), y(high))
			}
		}
		fmt.Fprintf(b, `<polyline class="c%d" points="`, i)
		for j := range r.Points {
			p := &r.Points[j]
			if v := l.y(p); v != noValue {
				fmt.Fprintf(b, "%.1f,%.1f ", x(p.X*r.parameter.unit.scale), y(v))
			}
		}
		b.WriteString("\"/>\n")
		if l.name != "" {
			legend = symbols[i] + " " + html.EscapeString(l.name) + "   " + legend
		}
	}
	fmt.Fprintf(b, `<text y="-28" font-size="15">%s <tspan font-size="13" fill="#666">[%s]</tspan></text>`, html.EscapeString(c.title), c.unit)
	fmt.Fprintf(b, "<text y=\"-9\" xml:space=\"preserve\">%s</text>\n", legend)
}

// xAxis returns where a value lies on the axis, and the values at which it has ticks.
func (r *Result) xAxis() (x func(float64) float64, ticks []float64) {
	values := make([]float64, len(r.Points))
	for i := range r.Points {
		values[i] = r.Points[i].X * r.parameter.unit.scale
	}
	slices.Sort(values)
	values = slices.Compact(values)
	low, high := values[0], values[len(values)-1]
	if r.parameter.log {
		return func(v float64) float64 { return plotWidth * math.Log(v/low) / max(math.Log(high/low), 1e-9) }, values
	}
	return func(v float64) float64 { return plotWidth * v / max(high, 1e-9) }, roundTicks(high)
}

// roundTicks returns up to six multiples of a round number, from zero to top.
func roundTicks(top float64) []float64 {
	if top == 0 {
		return []float64{0}
	}
	power := math.Pow(10, math.Floor(math.Log10(top/5)))
	step := 10 * power
	for _, f := range []float64{1, 2, 5} {
		if top/(f*power) <= 5 {
			step = f * power
			break
		}
	}
	var ticks []float64
	for i := 0; float64(i)*step <= top*1.0001; i++ {
		ticks = append(ticks, float64(i)*step)
	}
	return ticks
}

func number(v float64) string { return strconv.FormatFloat(v, 'g', 6, 64) }

func text(b *strings.Builder, x, y float64, anchor, s string) {
	fmt.Fprintf(b, "<text x=\"%.1f\" y=\"%.1f\" text-anchor=\"%s\">%s</text>\n", x, y, anchor, html.EscapeString(s))
}
