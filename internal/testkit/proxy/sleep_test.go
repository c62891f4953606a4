package proxy

import (
	"sync"
	"testing"
	"time"
)

// BenchmarkConcurrentDelays reports how long 32 connections wait, as a multiple of one delay. Far
// above 1, the proxy slows clients with many connections more than those with few.
func BenchmarkConcurrentDelays(b *testing.B) {
	const connections, delay = 32, 500 * time.Microsecond
	var waits sync.WaitGroup
	for range connections {
		waits.Go(func() {
			for range b.N {
				sleep(delay)
			}
		})
	}
	waits.Wait()
	b.ReportMetric(float64(b.Elapsed())/float64(b.N)/float64(delay), "delays/op")
}
