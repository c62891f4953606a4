package experiment

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// parameter is a value of a setup that an experiment can vary.
type parameter struct {
	name   string
	about  string
	title  string // of the figure
	axis   string // of the figure, with its unit
	values []string
	unit   unit
	set    func(s *Setup, x float64)
	get    func(s *Setup) float64
	charts []chart
	faults []fault                                 // nil for all
	log    bool                                    // the axis is logarithmic
	mark   func(s *Setup) (x float64, name string) // draws a line at a value with a meaning; may be nil
}

// unit says how a value is written.
type unit struct {
	parse  func(string) (float64, error)
	format func(float64) string
	scale  float64 // of a figure's axis
	want   string  // for errors
}

var (
	seconds = unit{parseSeconds, func(x float64) string { return formatDuration(duration(x)) }, 1, "a duration, such as 1.5s or 20ms"}
	millis  = unit{parseSeconds, seconds.format, 1000, seconds.want}
	share   = unit{parseShare, formatShare, 100, "a share, such as 1% or 0.01"}
	count   = unit{parseCount, func(x float64) string { return strconv.Itoa(int(x)) }, 1, "a whole number"}
)

// formatDuration writes 1m instead of 1m0s.
func formatDuration(d time.Duration) string {
	s := d.String()
	if strings.HasSuffix(s, "m0s") {
		s = strings.TrimSuffix(s, "0s")
	}
	if strings.HasSuffix(s, "h0m") {
		s = strings.TrimSuffix(s, "0m")
	}
	return s
}

func duration(seconds float64) time.Duration {
	return time.Duration(seconds * float64(time.Second)).Round(time.Microsecond)
}

func parseSeconds(s string) (float64, error) {
	d, err := time.ParseDuration(s)
	return d.Seconds(), err
}

func parseShare(s string) (float64, error) {
	if number, ok := strings.CutSuffix(s, "%"); ok {
		x, err := strconv.ParseFloat(number, 64)
		return x / 100, err
	}
	return strconv.ParseFloat(s, 64)
}

func parseCount(s string) (float64, error) {
	n, err := strconv.Atoi(s)
	return float64(n), err
}

func formatShare(x float64) string { return strconv.FormatFloat(x*100, 'g', 6, 64) + "%" }

// parameters are in the order of the experiments. Drift and jump break an
// assumption of leases.
var parameters = []*parameter{
	{
		name: "lease", about: "the lease", title: "Length of the lease", axis: "lease [s]",
		values: []string{"1s", "2s", "5s", "10s", "20s", "30s", "60s"}, unit: seconds,
		set:    func(s *Setup, x float64) { s.Lease = duration(x) },
		get:    func(s *Setup) float64 { return s.Lease.Seconds() },
		charts: []chart{failover, leaderless, pauses, calls},
	},
	{
		name: "latency", about: "mean latency of messages, one way", title: "Latency", axis: "mean latency, one way [ms]",
		values: []string{"1ms", "5ms", "20ms", "50ms", "100ms", "200ms", "500ms", "1s", "2s"}, unit: millis,
		set:    func(s *Setup, x float64) { s.Latency = duration(x) },
		get:    func(s *Setup) float64 { return s.Latency.Seconds() },
		charts: []chart{failover, leaderless, needless, stale}, log: true,
	},
	{
		name: "loss", about: "share of lost messages", title: "Lost messages", axis: "messages lost [%]",
		values: []string{"0%", "1%", "2%", "5%", "10%", "20%", "30%", "50%"}, unit: share,
		set:    func(s *Setup, x float64) { s.Loss = x },
		get:    func(s *Setup) float64 { return s.Loss },
		charts: []chart{failover, leaderless, needless, calls},
	},
	{
		name: "pause", about: "length of the leader's pauses", title: "Pauses of the leader", axis: "pause [s]",
		values: []string{"1s", "4s", "6s", "7s", "8s", "9s", "10s", "12s", "15s", "20s"}, unit: seconds,
		set:    func(s *Setup, x float64) { s.Pause = duration(x) },
		get:    func(s *Setup) float64 { return s.Pause.Seconds() },
		charts: []chart{pauses, leaderless, needless, stale}, faults: []fault{(*simulation).pause}, mark: atLease,
	},
	{
		name: "nodes", about: "number of candidates", title: "Number of candidates", axis: "nodes",
		values: []string{"2", "3", "5", "7", "10", "15", "20"}, unit: count,
		set:    func(s *Setup, x float64) { s.Nodes = int(x) },
		get:    func(s *Setup) float64 { return float64(s.Nodes) },
		charts: []chart{failover, leaderless, needless, calls},
	},
	{
		name: "drift", about: "drift of the clocks from the store's; the leader is cut off again and again",
		title: "Clock drift", axis: "drift of the clocks [%]",
		values: []string{"0%", "0.5%", "1%", "1.5%", "2%", "3%", "5%", "10%", "20%", "30%"}, unit: share,
		set:    func(s *Setup, x float64) { s.Drift = x },
		get:    func(s *Setup) float64 { return s.Drift },
		charts: []chart{overlaps, overlap, stale, leaderless}, faults: []fault{(*simulation).cut}, mark: atBound,
	},
	{
		name: "jump", about: "jumps of the store's clock, ahead",
		title: "Jumps of the store's clock", axis: "jump [s]",
		values: []string{"0s", "1s", "3s", "5s", "6s", "7s", "8s", "9s", "10s", "15s", "30s"}, unit: seconds,
		set:    func(s *Setup, x float64) { s.Jump = duration(x) },
		get:    func(s *Setup) float64 { return s.Jump.Seconds() },
		charts: []chart{overlaps, overlap, stale, needless}, faults: []fault{(*simulation).jump}, mark: atLease,
	},
	timing("renew", "the renew interval, or 0 for a third of the lease", "500ms 1s 2s 3s 4s", func(s *Setup) *time.Duration { return &s.Renew }),
	timing("margin", "the margin of the local deadline", "0s 50ms 200ms 500ms 1s", func(s *Setup) *time.Duration { return &s.Margin }),
	timing("jitter", "the jitter of attempts, or 0 for half a renew interval", "10ms 500ms 2s 5s", func(s *Setup) *time.Duration { return &s.Jitter }),
	timing("backoff", "the minimum back-off, or 0 for 100ms", "10ms 100ms 300ms 600ms", func(s *Setup) *time.Duration { return &s.Backoff }),
	timing("resend", "the time until a renewal is sent again, or 0 for never", "0s 200ms 400ms 800ms 1.6s", func(s *Setup) *time.Duration { return &s.Resend }),
	timing("every", "mean time between two faults", "20s 40s 1m 2m", func(s *Setup) *time.Duration { return &s.Every }),
	{
		name: "bound", about: "the drift that clients allow for", title: "Allowed drift", axis: "allowed drift [%]",
		values: []string{"0%", "1%", "2%", "5%", "10%"}, unit: share,
		set:    func(s *Setup, x float64) { s.Bound = x },
		get:    func(s *Setup) float64 { return s.Bound },
		charts: []chart{overlaps, leaderless, needless, stale},
	},
	{
		name: "faults", about: "the number of faults in each simulation", title: "Number of faults", axis: "faults",
		values: []string{"3", "6", "12"}, unit: count,
		set:    func(s *Setup, x float64) { s.Faults = int(x) },
		get:    func(s *Setup) float64 { return float64(s.Faults) },
		charts: []chart{failover, leaderless, needless, calls},
	},
}

// timing returns the parameter for a duration. values are separated by spaces.
func timing(name, about, values string, field func(*Setup) *time.Duration) *parameter {
	title, _, _ := strings.Cut(about, ",")
	return &parameter{
		name: name, about: about, title: strings.ToUpper(title[:1]) + title[1:], axis: name + " [s]",
		values: strings.Fields(values), unit: seconds,
		set:    func(s *Setup, x float64) { *field(s) = duration(x) },
		get:    func(s *Setup) float64 { return field(s).Seconds() },
		charts: []chart{failover, leaderless, needless, calls},
	}
}

func atLease(s *Setup) (float64, string) { return s.Lease.Seconds(), "the lease" }
func atBound(s *Setup) (float64, string) { return s.Bound, "the bound" }

func parameterNames() (names []string) {
	for _, p := range parameters {
		names = append(names, p.name)
	}
	return names
}

func findParameter(name string) (*parameter, error) {
	i := slices.IndexFunc(parameters, func(p *parameter) bool { return p.name == name })
	if i < 0 {
		return nil, fmt.Errorf("unknown experiment %q: want one of %s", name, strings.Join(parameterNames(), ", "))
	}
	return parameters[i], nil
}

// Parameter describes a field of [Setup] that an experiment can vary.
type Parameter struct {
	Name  string // such as "lease"
	About string // a few words
	Type  string // "duration", "share" or "n"
}

// Parameters returns all built-in parameters.
func Parameters() []Parameter {
	types := map[string]string{seconds.want: "duration", share.want: "share", count.want: "n"}
	all := make([]Parameter, len(parameters))
	for i, p := range parameters {
		all[i] = Parameter{p.name, p.about, types[p.unit.want]}
	}
	return all
}
