package prometheus

import (
	"net/http"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/metrics"
)

// Handler returns a handler that serves the metrics of a client in the format of Prometheus:
//
//	handler, err := prometheus.Handler(client)
//	http.Handle("/metrics", handler)
//
// A request never waits for the store, and one that hangs disturbs neither the client nor other requests. The options are
// those of [metrics.Register]. If the program already exports metrics with OpenTelemetry, use that function instead.
// If it already serves a registry of Prometheus, use [Register].
func Handler(c *simba.Client, options ...metrics.Option) (http.Handler, error) {
	registry := prometheus.NewRegistry()
	if err := Register(c, registry, options...); err != nil {
		return nil, err
	}
	return promhttp.HandlerFor(registry, promhttp.HandlerOpts{}), nil
}
