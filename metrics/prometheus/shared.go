package prometheus

import (
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// leaderGauge is the one metric whose name other libraries also use.
const leaderGauge = "leader_election_master_status"

// Help texts of leaderGauge.
const (
	simbaHelp             = "1 if this process leads the election, otherwise 0."
	controllerRuntimeHelp = "Gauge of if the reporting system is master of the relevant lease, " +
		"0 indicates backup, 1 indicates master. 'name' is the string used to identify the lease. " +
		"Please make sure to group by name."
)

// sharedGauge gives Simba's series of leaderGauge the help text that a different library has
// registered for that name. A registry fails the whole scrape if the texts differ.
type sharedGauge struct {
	registry prometheus.Registerer
	desc     atomic.Pointer[prometheus.Desc] // nil while there is no conflict
	isNested atomic.Bool                     // the registry is locked during a scrape
}

// collect sends the metrics of series to out.
func (g *sharedGauge) collect(series prometheus.Collector, out chan<- prometheus.Metric) {
	// Other registerers are the program's code, which may not expect calls during a scrape.
	if _, ok := g.registry.(*prometheus.Registry); ok && g.desc.Load() == nil {
		g.detectDuringScrape()
	}
	desc := g.desc.Load()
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

// detectDuringScrape finds a gauge that was registered after Simba. A registry that is a collector
// of a second one stays locked until the scrape ends, so only its first scrape tries that.
func (g *sharedGauge) detectDuringScrape() {
	if g.isNested.Load() {
		return
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		g.detect()
	}()
	select {
	case <-done:
	case <-time.After(500 * time.Millisecond):
		g.isNested.Store(true)
	}
}

// detect sets desc if the registry has a conflicting gauge.
func (g *sharedGauge) detect() {
	err := g.registry.Register(probe{})
	if err == nil || !strings.Contains(err.Error(), `"`+leaderGauge+`"`) {
		return
	}
	help := controllerRuntimeHelp // a wrapped registry does not show its descriptions
	if registry, ok := g.registry.(prometheus.Collector); ok {
		for desc := range stream(registry.Describe) {
			if text, ok := leaderHelp(desc); ok {
				help = text
			}
		}
	}
	g.desc.Store(leaderDesc(help))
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
	_, err := fmt.Sscanf(desc.String(), `Desc{fqName: "`+leaderGauge+`", help: %q`, &help)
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
