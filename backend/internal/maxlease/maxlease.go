// Package maxlease implements the parameter max_lease of the stores that withhold grants after a
// loss of data. Such a store cannot know the duration of a lease that it has lost. With a limit, it
// refuses longer leases and withholds grants for that long. A limit of 0 means that there is none.
package maxlease

import (
	"fmt"
	"slices"
	"time"

	"github.com/simba-go/simba/backend"
)

// Parameter is the name of the limit in a URL.
const Parameter = "max_lease"

// Parse parses the value of the parameter.
func Parse(text string) (time.Duration, error) {
	limit, err := time.ParseDuration(text)
	if err != nil || limit == 0 {
		return 0, fmt.Errorf("invalid max_lease %.40q: want a duration such as 30s", text)
	}
	return limit, Validate(limit)
}

// Validate returns an error if limit is negative, or so small that its unit must be missing.
func Validate(limit time.Duration) error {
	if limit != 0 && limit < time.Millisecond {
		return fmt.Errorf("invalid max_lease %v: want at least 1ms", limit)
	}
	return nil
}

// Check returns an error that matches [backend.ErrURL] if lease exceeds limit.
func Check(lease, limit time.Duration) error {
	if limit == 0 || lease <= limit {
		return nil
	}
	return backend.NewError(backend.ErrURL, fmt.Sprintf(
		"the lease duration %v is longer than max_lease=%v: shorten the lease, or raise max_lease for all clients", lease, limit))
}

// Finding reports whether the lease durations of the live sessions are safe after a loss of data.
func Finding(limit time.Duration, leases []time.Duration) backend.Finding {
	var shortest, longest time.Duration
	if len(leases) > 0 {
		shortest, longest = slices.Min(leases), slices.Max(leases)
	}
	f := backend.Finding{Check: Parameter, Status: backend.OK}
	switch {
	case limit > 0 && longest <= limit:
		f.Text = fmt.Sprintf("%v: after a loss of data, no lease is granted for that long", limit)
		return f
	case limit > 0:
		f.Text = fmt.Sprintf("%v, but a session has a lease of %v", limit, longest)
	case shortest == longest:
		f.Text = "not set, and all sessions have the same lease duration"
		return f
	default:
		f.Text = fmt.Sprintf("not set, and sessions have leases from %v to %v", shortest, longest)
	}
	f.Status = backend.Warning
	f.Text += ": after a loss of data, two clients can hold the same lease"
	f.Advice = fmt.Sprintf("set max_lease=%v in the URL of every client", longest)
	return f
}
