package prometheus

import (
	"errors"
	"fmt"
	"strings"

	"github.com/prometheus/client_golang/prometheus"
)

// leaderGauge is the one metric whose name other libraries also use.
const leaderGauge = "leader_election_master_status"

// simbaHelp is Simba's own help text of leaderGauge.
const simbaHelp = "1 if this process leads the election, otherwise 0."

// sharedLeaderDesc returns the description of leaderGauge that a different library has registered, or
// nil. Simba's series must take its help text: a registry fails the whole scrape if the texts differ.
func sharedLeaderDesc(registerer prometheus.Registerer) (shared *prometheus.Desc) {
	registry, ok := registerer.(*prometheus.Registry)
	if !ok { // a wrapper shows no descriptions, and may panic at the probe
		return nil
	}
	// The probe comes first, because Describe runs the code of all collectors.
	err := registry.Register(probe{})
	if err == nil || !strings.Contains(err.Error(), `"`+leaderGauge+`"`) {
		return nil
	}
	for desc := range stream(registry.Describe) {
		if help, ok := leaderHelp(desc); ok {
			shared = leaderDesc(help)
		}
	}
	return shared
}

// collectShared sends the metrics of series to out. Those of leaderGauge get desc, unless it is nil.
func collectShared(series prometheus.Collector, desc *prometheus.Desc, out chan<- prometheus.Metric) {
	if desc == nil {
		series.Collect(out)
		return
	}
	for metric := range stream(series.Collect) {
		if _, ok := leaderHelp(metric.Desc()); ok {
			metric = describedMetric{metric, desc}
		}
		out <- metric
	}
}

// probe is a collector that a registry always refuses, so it reserves no name. The error names
// leaderGauge only if that conflicts.
type probe struct{}

// Describe implements [prometheus.Collector].
func (probe) Describe(out chan<- *prometheus.Desc) {
	out <- leaderDesc(simbaHelp)
	out <- prometheus.NewInvalidDesc(errors.New("simba: this collector only tests for a conflict"))
}

// Collect implements [prometheus.Collector].
func (probe) Collect(chan<- prometheus.Metric) {}

func leaderDesc(help string) *prometheus.Desc {
	return prometheus.NewDesc(leaderGauge, help, []string{"name"}, nil)
}

// leaderHelp returns the help text of desc, if it describes leaderGauge. Only String shows both.
func leaderHelp(desc *prometheus.Desc) (help string, ok bool) {
	rest, ok := strings.CutPrefix(desc.String(), `Desc{fqName: "`+leaderGauge+`", help: `)
	if !ok {
		return "", false
	}
	_, err := fmt.Sscanf(rest, "%q", &help)
	return help, err == nil
}

// describedMetric is a metric with a different description.
type describedMetric struct {
	prometheus.Metric
	desc *prometheus.Desc
}

// Desc implements [prometheus.Metric].
func (m describedMetric) Desc() *prometheus.Desc { return m.desc }

// stream returns the values that send produces. The caller must receive all of them.
func stream[T any](send func(chan<- T)) <-chan T {
	values := make(chan T)
	go func() {
		defer close(values)
		send(values)
	}()
	return values
}
