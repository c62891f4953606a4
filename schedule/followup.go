package schedule

import (
	"math"
	"time"

	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/observe"
)

// setback describes an attempt for a tick or a request that has had no success.
type setback struct {
	attempt   int           // from 1
	handovers int           // the attempts so far that do not count, because a handover has stopped them
	timeLeft  time.Duration // in which the next attempt may start
	maxPause  time.Duration // the rest of a back-off that an earlier term has begun
}

// unlimited is a duration of a [setback] that sets no limit.
const unlimited = time.Duration(math.MaxInt64)

// step is what follows a setback.
type step uint8

const (
	moveOn     step = iota // the plan has no retries
	retry                  // another attempt follows
	giveUp                 // the attempts are used up
	giveUpLate             // the next attempt could not start in time
)

// decision is a step, and the pause before it if it is a retry.
type decision struct {
	step  step
	pause time.Duration
}

// maxDoublings limits the back-off to 32 times [Options.Backoff].
const maxDoublings = 5

// followUp decides what follows an attempt without success, for ticks and requests alike.
func followUp(o Options, s setback) decision {
	used := s.attempt - s.handovers
	pause := min(job.Backoff(o.Backoff, maxDelay, min(max(used-1, 0), maxDoublings)), s.maxPause)
	switch {
	case o.Attempts == 0:
		return decision{step: moveOn}
	case used >= o.Attempts, s.attempt >= maxAttempts, !o.repeatsStopped():
		return decision{step: giveUp}
	case pause > s.timeLeft:
		return decision{step: giveUpLate}
	}
	return decision{retry, pause}
}

// repeatsStopped reports whether a run that a handover has stopped is left to the next leader. With
// a limit of one attempt, a run begins at most once.
func (o Options) repeatsStopped() bool { return o.Attempts > 1 }

// timeLeft returns how long an attempt may still start, if limit counts from a moment that is age
// ago. A limit of 0 means none. The result is negative if it is too late.
func (o Options) timeLeft(limit, age time.Duration) time.Duration {
	if limit == 0 {
		return unlimited
	}
	return limit + o.Jitter - max(age, -maxDelay/2) // a damaged note must not overflow the sum
}

// announce emits the event for a decision after an attempt.
func (e *env) announce(d decision, tick Moment, attempt int) {
	name, token := e.Name, e.term.Token()
	switch d.step {
	case retry:
		e.Sink(observe.RetryPlanned{Name: name, Token: token, Tick: int64(tick), Attempt: attempt + 1, In: d.pause})
	case giveUp, giveUpLate:
		late := d.step == giveUpLate
		e.Sink(observe.TickAbandoned{Name: name, Token: token, Tick: int64(tick), Attempts: attempt, TooLate: late})
	}
}
