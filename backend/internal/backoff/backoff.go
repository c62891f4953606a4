// Package backoff paces the loops in which a store repeats a request.
package backoff

import (
	"context"
	"math/rand/v2"
	"time"
)

const (
	immediate = 3 // retries without a pause: a lost race or a broken connection needs none
	shortest  = 4 * time.Millisecond
	doublings = 6 // up to about a quarter of a second
)

// Wait pauses before a retry, or until ctx is done. retries is the number of earlier retries, and
// the result is one more:
//
//	for retries := 0; ; retries = backoff.Wait(ctx, retries) {
func Wait(ctx context.Context, retries int) int {
	if retries >= immediate {
		limit := shortest << min(retries-immediate, doublings)
		select {
		case <-time.After(limit - rand.N(limit/2)):
		case <-ctx.Done():
		}
	}
	return retries + 1
}
