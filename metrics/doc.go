// Package metrics measures a client with OpenTelemetry: who leads, how long calls to the store take, and how much time is
// left before leases would end. Package prometheus, below this one, serves the same metrics to Prometheus without further
// setup. The page docs/metrics.md lists all metrics.
//
//	err := metrics.Register(client)
//
// The number of series does not grow with the number of locks: see [LockPrefixes].
package metrics
