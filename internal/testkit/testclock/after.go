package testclock

import "time"

// After is [time.After] for a duration that may be zero. In Go 1.26, the race detector can crash if
// goroutines of one synctest bubble receive from timers that are already due at the same time.
func After(d time.Duration) <-chan time.Time {
	if d > 0 {
		return time.After(d)
	}
	due := make(chan time.Time, 1)
	due <- time.Now()
	return due
}

// AfterFunc is like [time.AfterFunc], for a duration that may be zero; see [After].
func AfterFunc(d time.Duration, f func()) {
	if d > 0 {
		time.AfterFunc(d, f)
	} else {
		go f()
	}
}
