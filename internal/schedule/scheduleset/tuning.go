package scheduleset

import "time"

// This file has the tuned numbers of the spreading. ADR 58 says what each mechanism prevents, and
// test/fleet judges them. Package reconnect has the waits after an outage.

// Counts.
const (
	// fewMembers is the largest number of members that need no assignment. A job then has at most one
	// detour, which is faster than an assignment, and no member can have more than three shares.
	fewMembers = 3
	// maxSurveys is the number of rounds after a change in which a process reads the holders.
	maxSurveys = 12
	// earlyRounds is the number of those rounds that come early, if members have left.
	earlyRounds = 4
	// requeueSlots is the number of moments among which a process divides its new places, at random.
	// Each queue thus gets a different order, and the jobs of a process that leaves go to many others.
	requeueSlots = 8
	// sampledJobs is the number of holders that a process without an assignment reads.
	sampledJobs = 16
	// maxOffers is the number of jobs that a process offers in one round.
	maxOffers = 1000
	// maxOfferPause is the largest number of rounds between two offers of one job.
	maxOfferPause = 256
)

// Loads of one process, in half shares.
const (
	usualCapacity  = 5 // counted by the usual number of members
	shrunkCapacity = 4 // counted by the present number, because the missing ones may be restarting
)

// intervals is a time in renew intervals.
type intervals struct{ numerator, denominator time.Duration }

func (i intervals) of(renewInterval time.Duration) time.Duration {
	return renewInterval / i.denominator * i.numerator
}

func (s *set) duration(i intervals) time.Duration { return i.of(s.Env.Timeout) }

// Times.
var (
	longestPause    = intervals{3, 2}  // between two rounds; an early round comes after a third of it
	maxSurveyCredit = intervals{1, 4}  // of a survey's time, which counts as a part of the pause
	requeueTime     = intervals{1, 4}  // in which a process takes its new places in the queues
	requeueMargin   = intervals{1, 10} // for the calls that do that
	movesPause      = intervals{1, 4}  // between two looks for planned moves
	movePatience    = intervals{5, 1}  // for which an excess waits for the moves of an assignment
)
