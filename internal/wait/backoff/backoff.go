// Package backoff computes the pause after failures. Unlike package wait, it uses no clock, so
// simulated actors may import it.
package backoff

import "time"

// Pause returns least, doubled for each failure, up to most.
func Pause(least, most time.Duration, failures int) time.Duration {
	if shift := min(failures, 62); least <= most>>shift { // least<<shift could overflow
		return least << shift
	}
	return most
}
