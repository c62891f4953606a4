// Package metrics measures a client with OpenTelemetry: who leads, how long calls to the store take, and how much time is
// left before leases would end. Package prometheus, below this one, serves the same metrics to Prometheus without further
// setup. Its comment lists all metrics; here, their names have dots and no suffixes, such as
// simba.term.ended.
//
//	err := metrics.Register(client)
//
// The number of series does not grow with the number of locks: see [LockPrefixes].
package metrics
