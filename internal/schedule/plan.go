package schedule

import (
	"errors"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/slots"
)

// Plan is a valid [When] with its options.
type Plan struct {
	when When
	Options
	Defaults
	// EditedAt is when a set of this process has received these times, or zero if it began with them.
	EditedAt Moment
	edits    *[]*Plan // see earlierTimes; a pointer, because programs may compare plans
	wasLed   bool     // an earlier version of the entry was Established

	calendar *calendar // of a cron line
	id       string    // see Record.PlanID
}

// Options are the options of a schedule.
type Options struct {
	// Delay is the time from the beginning of a term to the first tick.
	Delay time.Duration
	// Jitter is the upper limit of a random delay of each run after its tick.
	Jitter time.Duration
	// Durable says that the store keeps the last tick for the next leader.
	Durable bool
	// Retry says that Attempts and Backoff were given, so they are checked even if both are zero.
	Retry bool
	// Attempts is the limit of runs for one tick; 0 means that no tick is repeated. It needs Durable.
	Attempts int
	// Backoff is the pause before the second attempt. It doubles with each attempt, five times.
	Backoff time.Duration
	// RunTimeout is the time after which the host cancels a run; 0 means no limit.
	RunTimeout time.Duration
	// StartWithin is the longest time from a tick to its first attempt; 0 means no limit.
	StartWithin time.Duration
	// RetryWithin is the longest time from a tick to its later attempts; 0 means no limit.
	RetryWithin time.Duration
	// Drain is how long a run may go on before a handover cancels it; see [election.Config.Drain].
	Drain time.Duration
	// Set is the name of the set that the schedule belongs to, or empty. The record keeps it.
	Set string
	// LineEdit names the jobs of that set whose pause this one takes over.
	LineEdit job.LineEdit
	// Limit is shared with other schedules; the zero value means none. It needs Durable.
	Limit Limit
	// Limited says that Limit was given, so it is checked even if it is zero.
	Limited bool
	// Reliable lets [NewPlan] choose Attempts, Backoff and Drain, unless they were given.
	Reliable bool
	// DrainGiven says that Drain was given, so it stays even if it is zero.
	DrainGiven bool
	// Volatile says that the plan gets none of the [Defaults]. It excludes Durable.
	Volatile bool
}

// Limit is a semaphore of which each attempt needs a permit.
type Limit struct {
	Name string // of the semaphore
	Runs int    // its number of permits
}

// maxDelay is the limit of Delay and Jitter, a hundred years, so that no moment overflows.
const maxDelay = 100 * 365 * 24 * time.Hour

const (
	// minInterval is the shortest interval, back-off and timeout. A smaller value lacks its unit:
	// even the seconds of a day are less.
	minInterval = 100 * time.Microsecond
	maxAttempts = job.MaxAttempts
)

// NewPlan returns a plan, or an error that holds an [*Error] for each invalid field.
func NewPlan(name string, w When, o Options) (*Plan, error) {
	p := &Plan{when: w, Options: o}
	var problems []*Error
	addProblem := func(f Field, format string, args ...any) {
		problems = append(problems, &Error{Field: f, Problem: fmt.Sprintf(format, args...)})
	}
	switch w.kind {
	case every, rate:
		if w.interval <= 0 {
			addProblem(FieldInterval, "invalid value %v: want more than zero", w.interval)
		} else if w.interval < minInterval {
			addProblem(FieldInterval, "invalid value %v: want at least %v; is the unit missing?", w.interval, minInterval)
		}
	case cron:
		p.calendar, problems = newCalendar(w) //deterministic:ignore a calendar depends on the cron line and the time zone only
	default:
		addProblem(FieldWhen, "missing: use Every, Rate or Cron")
	}
	switch {
	case o.Delay < 0:
		addProblem(FieldDelay, "invalid value %v: want zero or more", o.Delay)
	case o.Delay > maxDelay:
		addProblem(FieldDelay, "invalid value %v: want at most %.0fh", o.Delay, maxDelay.Hours())
	}
	switch {
	case o.Jitter < 0:
		addProblem(FieldJitter, "invalid value %v: want zero or more", o.Jitter)
	case o.Jitter > maxDelay:
		addProblem(FieldJitter, "invalid value %v: want at most %.0fh", o.Jitter, maxDelay.Hours())
	case w.kind == rate && w.interval > 0 && o.Jitter >= w.interval:
		addProblem(FieldJitter, "invalid value %v: want less than the interval of %v", o.Jitter, w.interval)
	}
	if o.Durable && w.kind == every {
		addProblem(FieldDurable, "Every cannot be durable, because it counts from the end of the last run; use Rate or Cron")
	}
	if o.Reliable {
		p.chooseReliable()
	}
	if p.Volatile && p.Durable {
		addProblem(FieldDurable, "Volatile excludes Durable, Reliable, Retry, LimitRuns and sets, which record each tick")
	}
	p.checkRunOptions(addProblem)
	if o.Limited || o.Limit != (Limit{}) {
		p.checkLimit(name, addProblem)
	}
	if len(problems) == 0 {
		p.id = p.identify()
		return p, nil
	}
	errs := make([]error, len(problems))
	for i, e := range problems {
		e.Name = name
		errs[i] = e
	}
	if len(errs) == 1 {
		return nil, errs[0]
	}
	return nil, errors.Join(errs...)
}

// checkRunOptions checks the options that limit and repeat runs.
func (p *Plan) checkRunOptions(addProblem func(f Field, format string, args ...any)) {
	checkDuration := func(f Field, d time.Duration) {
		if d < minInterval || d > maxDelay {
			addProblem(f, "invalid value %v: want %v to %.0fh", d, minInterval, maxDelay.Hours())
		}
	}
	if p.Retry || p.Attempts != 0 || p.Backoff != 0 {
		if p.Attempts < 1 || p.Attempts > maxAttempts {
			addProblem(FieldAttempts, "invalid value %d: want 1 to %d", p.Attempts, maxAttempts)
		}
		if !p.Durable {
			addProblem(FieldDurable, "only a durable schedule can repeat a tick")
		}
		checkDuration(FieldBackoff, p.Backoff)
	}
	if p.RunTimeout != 0 {
		checkDuration(FieldRunTimeout, p.RunTimeout)
	}
	if p.Drain != 0 {
		checkDuration(FieldDrain, p.Drain)
	}
	if p.RetryWithin != 0 {
		checkDuration(FieldRetryWithin, p.RetryWithin)
		if p.Reliable && p.when.kind == every {
			addProblem(FieldRetryWithin, "Every has no retries, even with Reliable; use Rate or Cron")
		} else if !p.Retry && p.Attempts == 0 {
			addProblem(FieldRetryWithin, "the schedule has no retries; set a number of attempts")
		}
	}
	if p.StartWithin != 0 {
		checkDuration(FieldStartWithin, p.StartWithin)
		if p.when.kind == every {
			addProblem(FieldStartWithin, "Every misses no ticks, because it counts from the end of the last run; use Rate or Cron")
		}
	}
}

func (p *Plan) checkLimit(name string, addProblem func(f Field, format string, args ...any)) {
	if err := backend.CheckName(p.Limit.Name); err != nil {
		addProblem(FieldLimit, "%s", strings.TrimPrefix(err.Error(), "simba: "))
	} else if p.Limit.Name == name {
		addProblem(FieldLimit, "it has the name of the schedule, which would wait for its own lease; use a different name")
	}
	if p.Limit.Runs < 1 || p.Limit.Runs > slots.MaxSlots {
		addProblem(FieldLimit, "invalid value %d: want 1 to %d runs", p.Limit.Runs, slots.MaxSlots)
	}
	if !p.Durable {
		addProblem(FieldDurable, "only a durable schedule can wait for a permit")
	}
}

// Warnings says how the parts of a cron expression on which dialects disagree were read.
func (p *Plan) Warnings() []string {
	if p.calendar == nil {
		return nil
	}
	return p.calendar.warnings
}

// When returns the time specification of the plan.
func (p *Plan) When() When { return p.when }

// never is the next tick of a schedule that has none.
const never = Moment(math.MaxInt64)

func (p *Plan) isNever() bool { return p.when.kind == cron && p.calendar.never }

// clockReading is a reading of the wall clock, and the ticks that follow from it.
type clockReading struct {
	generation uint64
	now        Moment
	after      Moment // ticks up to this moment need no run any more
	tick       Moment // the first tick later than after; it may have passed
	noTick     bool   // there is no such tick, although the plan has ticks; for @never, tick is never
	missed     int    // number of later ticks that have passed too, up to maxMissed
	last       Moment // the last tick that has passed; tick if none has

	ahead   time.Duration // how far the last tick is in the future of the wall clock; 0 if it is not
	ignored bool          // the last tick was too far ahead, so after was replaced; see replaceLast
}

const (
	// maxAheadLimit and minAheadLimit bound [Plan.aheadLimit].
	maxAheadLimit = Moment(3 * time.Hour)
	minAheadLimit = Moment(time.Minute)
	// maxMissed limits the number of missed ticks that are counted.
	maxMissed = 10_000
)

// nextTicks finds the ticks that need a run when the wall clock shows now. Ticks up to after need none. If
// fresh is set, no earlier tick is known, and after is ignored. If the plan is not durable, ticks during
// the initial delay do not count.
func (p *Plan) nextTicks(now, after Moment, fresh bool) clockReading {
	delay := Moment(p.Delay)
	if p.Durable {
		delay = 0
	}
	s := clockReading{now: now}
	after = max(after, max(now, 0)-math.MaxInt64) // a damaged note must not overflow a difference
	// after may be in the future by the initial delay, which the first reading of a term adds.
	switch ahead := after - now - delay; {
	case fresh && p.when.kind == rate:
		after = now - Moment(p.when.interval)
	case fresh:
		after = now + delay - 1 // so that a tick at exactly this moment counts
	case ahead > 0:
		s.ahead = time.Duration(ahead)
		s.ignored = ahead > p.aheadLimit(after)
		if s.ignored {
			after = p.replaceLast(now, after)
		}
	}
	s.after = after
	tick, ok := p.Next(after)
	if p.isNever() {
		s.tick, s.last = never, never
		return s
	}
	s.tick, s.last, s.noTick = tick, tick, !ok
	if p.when.kind == rate && tick <= now {
		s.missed = int((now - tick) / Moment(p.when.interval))
		s.last += Moment(s.missed) * Moment(p.when.interval)
		return s
	}
	for ok {
		tick, ok = p.Next(tick)
		if !ok || tick > now {
			break
		}
		s.missed++
		s.last = tick
		if s.missed == maxMissed {
			s.last = p.lastTick(tick, now)
			break
		}
	}
	return s
}

// lastTick returns the last tick up to now, given an earlier one. A cron expression takes a bisection.
func (p *Plan) lastTick(tick, now Moment) Moment {
	if p.when.kind == rate {
		return now - (now-tick)%Moment(p.when.interval)
	}
	for tick < now {
		middle := tick + (now-tick)/2
		if next, ok := p.Next(middle); ok && next <= now {
			tick = next
		} else {
			now = middle
		}
	}
	return tick
}

// aheadLimit returns how far the last tick may be in the future of the wall clock. That happens if
// the clock was set back, or if the last leader's clock was ahead. Up to this limit the schedule
// repeats no tick, and waits until the clock has passed the last one.
//
// A cron line that names hours means a time of day, which must not come twice. Other plans mean a
// frequency: they skip at most three ticks, or the ticks of one minute (ADR 14).
func (p *Plan) aheadLimit(last Moment) Moment {
	if p.when.kind == cron && !p.calendar.hourly {
		return maxAheadLimit
	}
	next, ok := p.Next(last)
	if !ok || next-last > maxAheadLimit/3 {
		return maxAheadLimit
	}
	return max(3*(next-last), minAheadLimit)
}

// replaceLast returns the replacement for a last tick that is too far ahead. The next tick then comes after
// now. For a rate, the replacement is earlier than last by whole intervals, so the rate keeps its phase.
func (p *Plan) replaceLast(now, last Moment) Moment {
	if p.when.kind != rate {
		return now
	}
	interval := Moment(p.when.interval)
	return last - ((last-now-1)/interval+1)*interval
}

// Next returns the first tick after a moment, or false if there is none. For a rate, that moment must
// be a tick.
func (p *Plan) Next(after Moment) (tick Moment, ok bool) {
	if p.when.kind == cron {
		return p.calendar.next(after) //deterministic:ignore a calendar depends on the cron line and the time zone only
	}
	tick = after + Moment(p.when.interval)
	return tick, tick > after
}
