// Package reconnect says for how long a process waits for the others after an outage of the store.
//
// A different process may need one renew interval for the timeout of its last call, and one for its
// back-off. The three waits add different margins to that, and are released timings. Their upper
// limits bound the delay for the work of a process that does not return.
package reconnect

import "time"

// HeadStart returns for how long a session leaves the jobs of a set to their last leaders.
func HeadStart(renewInterval time.Duration) time.Duration {
	return min(renewInterval/5*12, 12*time.Second)
}

// SetWait returns for how long a replica of a set keeps its limit, and waits with the jobs above it.
func SetWait(renewInterval time.Duration) time.Duration {
	return min(3*renewInterval, 15*time.Second)
}

// Comeback returns for how long a member of a group takes at most three of its former shares.
func Comeback(renewInterval time.Duration) time.Duration {
	return min(2*renewInterval, 12*time.Second)
}
