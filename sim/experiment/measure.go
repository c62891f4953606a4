package experiment

import (
	"math"
	"slices"
	"time"
)

// measure is what was measured in one simulation or more.
type measure struct {
	Simulations        int
	Time               time.Duration // true time, in all
	Leaderless         time.Duration // of it, without a valid term
	Overlap            time.Duration // with more than one
	Overlaps           int           // how often that began
	OverlapSimulations int           // simulations with an overlap
	Needless           int           // lost terms of a process that ran and was connected
	Faults             int           // crashes, cuts, pauses and jumps
	Pauses             int
	PausesLost         int // that cost the term
	Calls              int // to the store
	Writes             int // to both resources
	StaleRefused       uint64
	StaleAccepted      uint64
	Failovers          []time.Duration // from a leader's crash to the next valid term
	Samples            []sample        // of Trial.Record
	OwnLatency         bool            // the steps have replaced the latency of the setup
}

// add adds another measure.
func (m *measure) add(o *measure) {
	m.Simulations++
	m.OwnLatency = m.OwnLatency || o.OwnLatency
	m.Time += o.Time
	m.Leaderless += o.Leaderless
	m.Overlap += o.Overlap
	m.Overlaps += o.Overlaps
	if o.Overlaps > 0 {
		m.OverlapSimulations++
	}
	m.Needless += o.Needless
	m.Faults += o.Faults
	m.Pauses += o.Pauses
	m.PausesLost += o.PausesLost
	m.Calls += o.Calls
	m.Writes += o.Writes
	m.StaleRefused += o.StaleRefused
	m.StaleAccepted += o.StaleAccepted
	m.Failovers = append(m.Failovers, o.Failovers...)
	m.Samples = append(m.Samples, o.Samples...)
}

// Point is what was measured for one value. Times are in seconds.
type Point struct {
	Value       string  `json:"value"`       // as in the flags
	X           float64 `json:"x"`           // seconds, a share or a count
	Outside     bool    `json:"outside"`     // of the assumptions of leases
	Simulations int     `json:"simulations"` // the number of simulations
	Hours       float64 `json:"hours"`       // of virtual time, in all

	Failovers   int     `json:"failovers"`    // after a crash; one that takes longer counts as 20 leases
	FailoverP50 float64 `json:"failover_p50"` // the median
	FailoverP99 float64 `json:"failover_p99"` // the 99th percentile
	FailoverMax float64 `json:"failover_max"` // the longest

	Leaderless      float64 `json:"leaderless"`        // share of the time
	Needless        int     `json:"needless"`          // lost terms of a process that ran and was connected
	NeedlessPerHour float64 `json:"needless_per_hour"` // of virtual time
	CallsPerSecond  float64 `json:"calls_per_second"`  // of all clients together
	Pauses          int     `json:"pauses"`            // of a leader
	PausesLost      float64 `json:"pauses_lost"`       // share of them

	Faults             int     `json:"faults"`              // crashes, cuts, pauses and jumps
	Overlaps           int     `json:"overlaps"`            // how often a second client began to lead
	OverlapsPerFault   float64 `json:"overlaps_per_fault"`  // their ratio
	OverlapSimulations float64 `json:"overlap_simulations"` // share of the simulations with one
	Overlap            float64 `json:"overlap"`             // mean duration
	Writes             int     `json:"writes"`              // sent to both resources
	StaleRefused       uint64  `json:"stale_refused"`       // by the resource that checks tokens
	StaleAccepted      uint64  `json:"stale_accepted"`      // by the one without a check

	By      string             `json:"by,omitempty"`      // the value of the second parameter
	Metrics map[string]float64 `json:"metrics,omitempty"` // the means of [Trial.Record]
}

// point computes shares, means and percentiles.
func (m *measure) point() Point {
	hours := m.Time.Hours()
	slices.Sort(m.Failovers)
	return Point{
		Simulations: m.Simulations, Hours: hours, Metrics: means(m.Samples),
		Failovers:   len(m.Failovers),
		FailoverP50: quantile(m.Failovers, 0.5), FailoverP99: quantile(m.Failovers, 0.99), FailoverMax: quantile(m.Failovers, 1),
		Leaderless: ratio(m.Leaderless.Seconds(), m.Time.Seconds()),
		Needless:   m.Needless, NeedlessPerHour: ratio(float64(m.Needless), hours),
		CallsPerSecond: ratio(float64(m.Calls), m.Time.Seconds()),
		Pauses:         m.Pauses, PausesLost: ratio(float64(m.PausesLost), float64(m.Pauses)),
		Faults: m.Faults, Overlaps: m.Overlaps, OverlapsPerFault: ratio(float64(m.Overlaps), float64(m.Faults)),
		OverlapSimulations: ratio(float64(m.OverlapSimulations), float64(m.Simulations)),
		Overlap:            ratio(m.Overlap.Seconds(), float64(m.Overlaps)),
		Writes:             m.Writes, StaleRefused: m.StaleRefused, StaleAccepted: m.StaleAccepted,
	}
}

// quantile returns the q-quantile of sorted durations in seconds, 0 if there are none.
func quantile(sorted []time.Duration, q float64) float64 { return percentile(sorted, q).Seconds() }

func percentile[T time.Duration | float64](sorted []T, q float64) T {
	if len(sorted) == 0 {
		return 0
	}
	rank := int(math.Ceil(q*float64(len(sorted)))) - 1
	return sorted[max(0, rank)]
}

// ratio returns a/b, and 0 for b = 0.
func ratio(a, b float64) float64 {
	if b == 0 {
		return 0
	}
	return a / b
}
