package startup

import "time"

// gracePeriod is how long an API server may refuse its users after an outage.
const gracePeriod = 30 * time.Second

// Grace decides how long one wait for a store continues. An API server of Kubernetes that starts
// refuses all users until it has loaded their roles, so such a refusal counts as a part of the
// outage. A wait whose first result is that refusal still fails.
//
// It is not safe for concurrent use.
type Grace struct {
	Kind string // that of an [Address]

	sawOutage    bool
	firstRefusal time.Time // since the last outage
}

// ShouldRetry records a failed attempt, and reports whether a further one can succeed.
func (g *Grace) ShouldRetry(isOutage bool) bool {
	if isOutage {
		g.sawOutage, g.firstRefusal = true, time.Time{}
		return true
	}
	if g.Kind != "kubernetes" || !g.sawOutage {
		return false
	}
	if g.firstRefusal.IsZero() {
		g.firstRefusal = time.Now()
	}
	return time.Since(g.firstRefusal) < gracePeriod
}
