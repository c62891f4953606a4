// Package experiment measures leases in many simulations: how long a failover takes, how
// long a name has no leader, how often a term is lost without need, how many calls the
// store gets, and what happens when clocks drift by more than was assumed.
package experiment

import (
	"cmp"
	"fmt"
	"time"

	"github.com/simba-go/simba/session"
	"github.com/simba-go/simba/sim"
)

// Setup has the parameters of a simulation. Zero for Renew, Jitter or Backoff means the client's default.
type Setup struct {
	Lease   time.Duration // of all clients; the session's other parameters derive from it
	Bound   float64       // the drift that clients allow for
	Drift   float64       // of the clocks: each is faster or slower than the store's by this share
	Latency time.Duration // of a message, one way: exponential, with this mean
	Loss    float64       // share of messages that are lost
	Pause   time.Duration // of the leader's process
	Nodes   int           // clients, each on a machine of its own
	Jump    time.Duration // of the store's clock, ahead; zero for none
	Every   time.Duration // mean time between two faults; from half of it to one and a half
	Faults  int           // in each simulation

	Renew   time.Duration // the renew interval
	Margin  time.Duration // by which the local deadline comes earlier
	Jitter  time.Duration // of attempts
	Backoff time.Duration // the shortest one
	Resend  time.Duration // after which a renewal is sent again; zero for never

	faults []fault            // which take turns; nil for all
	steps  func(*Trial)       // takes the place of faults
	varied map[string]float64 // the values of the axes
}

// Defaults returns the values of the parameters that an experiment does not vary.
func Defaults() Setup {
	return Setup{
		Lease: 10 * time.Second, Bound: 0.01, Drift: 0.01, Latency: 5 * time.Millisecond, Pause: 5 * time.Second, Nodes: 3,
		Every: time.Minute, Faults: 12, Margin: session.Defaults(time.Second).Margin,
	}
}

func (s *Setup) params() session.Params {
	p := session.Defaults(s.Lease)
	p.Drift, p.Margin, p.ResendAfter = s.Bound, s.Margin, s.Resend
	p.RenewInterval = cmp.Or(s.Renew, p.RenewInterval)
	p.RetryJitter = cmp.Or(s.Jitter, p.RenewInterval/2)
	p.MinBackoff = cmp.Or(s.Backoff, min(p.MinBackoff, p.RenewInterval))
	return p
}

// Set sets one of [Parameters] to a value such as "2s", "5%" or "3".
func (s *Setup) Set(parameter, text string) error {
	p, err := findParameter(parameter)
	if err != nil {
		return err
	}
	x, err := p.unit.parse(text)
	if err != nil {
		return fmt.Errorf("want %s", p.unit.want)
	}
	p.set(s, x)
	return nil
}

// Get returns the value of one of [Parameters] as Set accepts it, and nothing for another name.
func (s *Setup) Get(parameter string) string { return s.texts()[parameter] }

// recorded returns the parameters for a result or a timeline. Those of the built-in faults have no
// effect on a scenario.
func (s *Setup) recorded(scenario bool) map[string]string {
	all := s.texts()
	if scenario {
		for _, name := range []string{"every", "faults", "pause", "jump"} {
			delete(all, name)
		}
	}
	return all
}

// markOwnLatency replaces the latency among recorded parameters, if the steps have used their own.
func markOwnLatency(parameters map[string]string, measures ...measure) {
	for _, m := range measures {
		if _, ok := parameters["latency"]; ok && m.OwnLatency {
			parameters["latency"] = "custom"
		}
	}
}

func (s *Setup) texts() map[string]string {
	all := make(map[string]string)
	for _, p := range parameters {
		all[p.name] = p.unit.format(p.get(s))
	}
	return all
}

// Outside reports whether the clocks break the assumptions of leases, so that two terms may
// be valid at once.
func (s *Setup) Outside() bool { return s.Drift > s.Bound || s.Jump > 0 }

// Limits of the parameters.
const (
	maxNodes   = 50
	maxLatency = time.Minute
	maxDrift   = 0.9
	maxLoss    = 0.9
	maxFaults  = 1000
	maxTime    = 24 * time.Hour
)

// Validate returns an error for the first invalid value.
func (s *Setup) Validate() error {
	for _, rule := range []struct {
		ok   bool
		flag string
		is   any
		want string
	}{
		{s.Lease >= 100*time.Millisecond && s.Lease <= maxTime, "lease", formatDuration(s.Lease), fmt.Sprintf("from 100ms to %s", formatDuration(maxTime))},
		{s.Bound >= 0 && s.Bound < 0.5, "bound", formatShare(s.Bound), "from 0% to below 50%"},
		{s.Drift >= 0 && s.Drift <= maxDrift, "drift", formatShare(s.Drift), "from 0% to " + formatShare(maxDrift)},
		{s.Latency >= 0 && s.Latency <= maxLatency, "latency", formatDuration(s.Latency), fmt.Sprintf("from 0s to %s", formatDuration(maxLatency))},
		{s.Loss >= 0 && s.Loss <= maxLoss, "loss", formatShare(s.Loss), "from 0% to " + formatShare(maxLoss)},
		{s.Pause >= 0 && s.Pause <= maxTime, "pause", formatDuration(s.Pause), fmt.Sprintf("from 0s to %s", formatDuration(maxTime))},
		{s.Nodes >= 2 && s.Nodes <= maxNodes, "nodes", s.Nodes, fmt.Sprintf("from 2 to %d", maxNodes)},
		{s.Jump >= 0 && s.Jump <= maxTime, "jump", formatDuration(s.Jump), fmt.Sprintf("from 0s to %s", formatDuration(maxTime))},
		{s.Every > 0 && s.Every <= maxTime, "every", formatDuration(s.Every), fmt.Sprintf("above 0s, and at most %s", formatDuration(maxTime))},
		{s.Faults >= 1 && s.Faults <= maxFaults, "faults", s.Faults, fmt.Sprintf("from 1 to %d", maxFaults)},
	} {
		if !rule.ok {
			return fmt.Errorf("%s is %v, want %s", rule.flag, rule.is, rule.want)
		}
	}
	return s.params().Validate()
}

// cluster returns a cluster without clients.
func (s *Setup) cluster(chooser sim.Chooser) *sim.Cluster {
	c := sim.NewCluster(chooser, s.params())
	c.Net.Faults.Delay = sim.Exponential(s.Latency)
	s.loseMessages(c)
	if s.Outside() {
		// Of two terms that are valid at once, the one with the smaller token may begin
		// later, because its answer was slower. checkTokens checks the store's tokens.
		c.Monitor.Tolerate(sim.OneValidTerm, sim.DeadlineBeforeExpiry, sim.TokensIncrease)
	}
	return c
}
