package main

import (
	"fmt"
	"regexp"
	"strings"
)

// exceptions has the deliberate changes since the last release.
var exceptions = []exception{
	// A standby doubts a tick that has run since its last read, until the next one succeeds.
	{
		entry: "A job continues after its store has come back empty",
		score: "minutes of attention for a healthy job", with: "Kind:empty restart", plus: 10,
	},
	// With retries, it repeats that tick, in each partition of a group.
	{
		entry: "A job continues after its store has come back empty",
		score: "ticks and keys with two runs", with: "Option:Reliable.*Kind:empty restart", plus: 4,
	},
	// The paused jobs of a set stay where the step-down of a standby leaves them. Each leader polls for requests.
	{
		entry: "A switchover loses no waiting tick",
		score: "calls of the store", with: "replicaCount [2-9].*Pauses:true Name:set}.*failover", percent: 15,
	},
	// Until the session has ended, each of three callers asks a silent store twice, and waits for 5 s.
	{entry: "Limiters in an outage", score: "seconds that requests wait", with: "Call:Allow.*Fault:hangs", plus: 30},

	// A process that wakes for seconds begins its late runs, and its Close cuts the long ones off.
	{entry: lateTicks, score: "ticks without a successful run", with: longRun + ".*" + wakes, plus: 2},
	{entry: lateTicks, score: "seconds of Close", with: longRun + ".*" + wakes, plus: 21},
	// Those runs take the permit of a frequent job, and leave the next process only ticks within their jitter.
	{entry: lateTicks, score: "minutes of silence about a stopped job", with: longRun + " Option:LimitRuns.*" + wakes, plus: 1},
	{entry: lateTicks, score: "runs that overtake an older tick", with: longRun + " Option:Jitter.*" + wakes, plus: 1},
	// A run that has waited for a resume or a permit begins early enough for a deployment to cut it off.
	// In hindsight, its job has then been stopped since the tick.
	{entry: lateTicks, score: "ticks without a successful run", with: lateInDeployment, plus: 1},
	{entry: lateTicks, score: "seconds of Close", with: lateInDeployment, plus: 7},
	{entry: lateTicks, score: "minutes of silence about a stopped job", with: longRun + " Option:LimitRuns.*deployment", plus: 7},
	// A punctual tick overtakes none that waits behind a long run. Its own wait ends after half of its interval.
	{entry: lateTicks, score: "seconds from ticks to runs", with: behindALateRun, plus: 150},

	// All processes start after a loss, and doubt the ticks of a pause. The run that follows was already due.
	{
		entry: "A run that was already due hides no failure",
		score: "minutes of attention for a healthy job", with: "Pauses:false.*failover.*downtime", plus: 5,
	},

	// Jobs run that the last release has left paused: later ones of a set that was resumed job by job,
	// and those whose resume a loss has removed. They share the permits of LimitRuns with the others,
	// which overtake them during their jitter.
	{entry: twoPauses, score: "ticks without a successful run", with: "LimitRuns.*" + resumedByName, plus: 4},
	{entry: twoPauses, score: "seconds from ticks to runs", with: "LimitRuns.*" + resumedByName, percent: 10},
	{entry: twoPauses, score: "runs that overtake an older tick", with: "LimitRuns.*" + resumedByName, plus: 2},
	{entry: twoPauses, score: "runs that overtake an older tick", with: "Jitter Comes:[1-9].*" + resumedByName, plus: 10},
	{entry: twoPauses, score: "seconds of Close", with: resumedByName + ".*failover", plus: 60},
	{entry: twoPauses, score: "calls of the store", with: resumedByName + ".*failover", percent: 10},
	{entry: twoPauses, score: "calls of the store", with: "Comes:[1-9].*" + resumedByName, percent: 40},
}

const (
	lateTicks        = "Late ticks have an order only within a process"
	twoPauses        = "A job and its set have separate pauses"
	longRun          = `Takes:(\d\ds|\d+m\d+s)` // it outlasts the default drain
	lateInDeployment = longRun + "( Option:LimitRuns|.*Pauses:false).*deployment"
	behindALateRun   = `(Every:5 .*Takes:([5-9]|\d\d)m\d|Takes:([5-9]|\d\d)m\d.*Every:5 ).*downtime {At:\S+ For:([5-9]|\d\d)m\d`
	wakes            = "WakesFor:[1-9]"
	resumedByName    = `Pauses:true Name:set}.*Pauses:false Name:set\.`
)

// exception lets one score grow by a part of its old value, and by a fixed amount.
type exception struct {
	entry         string // a heading in the section "Unreleased" of CHANGELOG.md
	score         string
	with          string // a regular expression: it applies only to stories whose parts, in one line, match
	percent, plus float64
}

// checkExceptions refuses an exception without an entry. So a release ends all of them.
func checkExceptions(all []exception, changelog string) error {
	_, unreleased, _ := strings.Cut(changelog, "\n## Unreleased\n")
	unreleased, _, _ = strings.Cut(unreleased, "\n## ")
	for _, e := range all {
		if !strings.Contains(unreleased, "### "+e.entry+"\n") {
			return fmt.Errorf("the exception %q needs a heading with that text under Unreleased in CHANGELOG.md", e.entry)
		}
	}
	return nil
}

// allowance returns by how much the exceptions let a score grow in a story with those parts.
func allowance(all []exception, old score, parts []string) (growth float64) {
	for _, e := range all {
		if e.score == old.Name && regexp.MustCompile(e.with).MatchString(strings.Join(parts, " ")) {
			growth += old.Value*e.percent/100 + e.plus
		}
	}
	return growth
}
