package main

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"
)

// result has the figures of one library in one measurement.
type result struct {
	Store, Measurement, Library string
	Figures                     figures
}

// figures maps the names of figures to their values.
type figures map[string]float64

const (
	perSecond    = "locks/s"
	perLock      = "ms/lock"
	callsPerLock = "calls/lock"
	distance     = "rtt ms"     // that -rtt has added, as measured
	callsPerSec  = "calls/s"    // of clients that hold their locks
	ratio        = "Simba/this" // the speed of Simba divided by the speed of this library
)

// columns are the figures with a column of their own.
var columns = []string{perSecond, perLock, ratio, callsPerLock}

// setSpeed adds how many locks were made per second, and how long each took.
func (f figures) setSpeed(locks float64, took time.Duration) {
	f[perSecond] = locks / took.Seconds()
	if locks > 0 {
		f[perLock] = 1000 / f[perSecond]
	}
}

// setCalls adds the calls per lock, if both numbers are known.
func (f figures) setCalls(calls, locks float64) {
	if calls > 0 && locks > 0 {
		f[callsPerLock] = calls / locks
	}
}

// median returns the median of each figure.
func median(turns []figures) figures {
	values := make(map[string][]float64)
	for _, f := range turns {
		for name, value := range f {
			values[name] = append(values[name], value)
		}
	}
	medians := make(figures)
	for name, v := range values {
		slices.Sort(v)
		medians[name] = (v[(len(v)-1)/2] + v[len(v)/2]) / 2
	}
	return medians
}

// printTable prints the results of one store.
func printTable(w io.Writer, results []result) {
	if len(results) == 0 {
		return
	}
	const row = "%-13s %-22s %10s %10s %10s %10s  %s\n"
	fmt.Fprintln(w)
	fmt.Fprintf(w, row, results[0].Store, "", perSecond, perLock, ratio, callsPerLock, "")
	previous := ""
	for _, r := range results {
		measurement := r.Measurement
		if measurement == previous {
			measurement = ""
		}
		previous = r.Measurement
		column := func(name string) string {
			if value, ok := r.Figures[name]; ok {
				return format(value)
			}
			return ""
		}
		var others []string
		for _, name := range slices.Sorted(maps.Keys(r.Figures)) {
			if !slices.Contains(columns, name) {
				others = append(others, name+" "+column(name))
			}
		}
		fmt.Fprintf(w, row, measurement, r.Library, column(perSecond), column(perLock), column(ratio), column(callsPerLock), strings.Join(others, ", "))
	}
}

// format prints three significant digits, and all digits of a large number.
func format(value float64) string {
	if value >= 100 {
		return fmt.Sprintf("%.0f", value)
	}
	return fmt.Sprintf("%.3g", value)
}
