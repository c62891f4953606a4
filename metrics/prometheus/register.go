package prometheus

import (
	"errors"
	"fmt"
	"sync"

	"github.com/prometheus/client_golang/prometheus"
	exporter "go.opentelemetry.io/otel/exporters/prometheus"
	sdk "go.opentelemetry.io/otel/sdk/metric"
	"go.opentelemetry.io/otel/sdk/metric/exemplar"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/metrics"
)

// Register adds the metrics of a client to a registry that the program already serves, such as
// [prometheus.DefaultRegisterer]. The options are those of [metrics.Register].
//
// If the registry already has controller-runtime's gauge leader_election_master_status, the client's
// series join it, and take its help text. Then pass the registry without a wrapper, and give no
// election the name of the manager's lease. Otherwise the whole scrape fails, as it does if the two
// meet through [prometheus.Gatherers]. In those cases, serve [Handler] on a separate path.
//
// A new client replaces one that was closed. Two open clients would have the same series, so the
// second is an error, unless each has its own value of a label:
//
//	Register(client, prometheus.WrapRegistererWith(prometheus.Labels{"client": "billing"}, registry))
func Register(c *simba.Client, registry prometheus.Registerer, options ...metrics.Option) error {
	if c == nil || registry == nil {
		return errors.New("simba: prometheus: the client and the registry must not be nil")
	}
	s, err := slotIn(registry)
	if err != nil {
		return fmt.Errorf("simba: prometheus: %w; %s", err, labelAdvice)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.client != nil && s.client.SnapshotWithoutLocks().State != simba.StateClosed {
		return errors.New("simba: prometheus: the registry already has the metrics of an open client; " + labelAdvice)
	}
	series, err := newCollector(c, options)
	if err != nil {
		return err
	}
	s.client, s.series = c, series
	return nil
}

const labelAdvice = "for several clients, give each a value of the same label, with WrapRegistererWith"

// slot is the place of one client in a registry. As a collector, it only reserves that place. The
// registry cannot detect a second client by its series, which are not described in advance.
type slot struct {
	mu     sync.Mutex
	client *simba.Client        // nil until one was registered
	series prometheus.Collector // of that client
	shared *prometheus.Desc     // see sharedLeaderDesc
}

// slotIn returns the slot of a registry, which it adds if necessary.
func slotIn(registry prometheus.Registerer) (*slot, error) {
	s := new(slot)
	err := registry.Register(s)
	if err == nil {
		s.shared = sharedLeaderDesc(registry)
		return s, registry.Register(slotSeries{s})
	}
	if taken, ok := errors.AsType[prometheus.AlreadyRegisteredError](err); ok {
		if existing, ok := taken.ExistingCollector.(*slot); ok {
			return existing, nil
		}
	}
	return nil, err
}

// Describe implements [prometheus.Collector].
func (*slot) Describe(out chan<- *prometheus.Desc) {
	out <- prometheus.NewDesc("simba_client", "Reserves the metrics of Simba for one client.", nil, nil)
}

// Collect implements [prometheus.Collector].
func (*slot) Collect(chan<- prometheus.Metric) {}

// slotSeries collects the series of the client in a slot.
type slotSeries struct{ slot *slot }

// Describe implements [prometheus.Collector].
func (slotSeries) Describe(chan<- *prometheus.Desc) {}

// Collect implements [prometheus.Collector].
func (s slotSeries) Collect(out chan<- prometheus.Metric) {
	s.slot.mu.Lock()
	series := s.slot.series
	s.slot.mu.Unlock()
	if series != nil {
		collectShared(series, s.slot.shared, out)
	}
}

// newCollector returns the series of a client.
func newCollector(c *simba.Client, options []metrics.Option) (prometheus.Collector, error) {
	var receiver collectorReceiver
	reader, err := exporter.New(exporter.WithRegisterer(&receiver), exporter.WithoutScopeInfo(), exporter.WithoutTargetInfo())
	if err != nil {
		return nil, err
	}
	provider := sdk.NewMeterProvider(
		sdk.WithReader(reader),
		sdk.WithCardinalityLimit(0),                      // there is one series for each election
		sdk.WithExemplarFilter(exemplar.AlwaysOffFilter), // no event belongs to a trace
	)
	err = metrics.Register(c, append([]metrics.Option{metrics.WithMeterProvider(provider)}, options...)...)
	return receiver.collector, err
}

// collectorReceiver is a [prometheus.Registerer] that keeps the one collector of the exporter.
type collectorReceiver struct{ collector prometheus.Collector }

// Register implements [prometheus.Registerer].
func (r *collectorReceiver) Register(c prometheus.Collector) error {
	r.collector = c
	return nil
}

// MustRegister implements [prometheus.Registerer].
func (r *collectorReceiver) MustRegister(c ...prometheus.Collector) { r.collector = c[0] }

// Unregister implements [prometheus.Registerer].
func (*collectorReceiver) Unregister(prometheus.Collector) bool { return false }
