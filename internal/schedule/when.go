package schedule

import (
	"fmt"
	"time"

	"github.com/simba-go/simba/actor"
)

// Moment is a time of the wall clock, in nanoseconds since 1970. Unlike [actor.Instant], the wall
// clock can jump in both directions.
type Moment int64

// kind is the kind of a [When].
type kind uint8

const (
	unset kind = iota
	every
	rate
	cron
)

func (k kind) String() string {
	return actor.NameOf([]string{"no time", "Every", "Rate", "Cron"}, uint8(k), "kind")
}

// When says when the function runs while the client leads. Make one with [Every], [Rate] or [Cron].
// [NewPlan] checks it.
type When struct {
	kind       kind
	interval   time.Duration
	line, zone string
	seconds    bool // line begins with a field for them
}

// Every starts each run an interval after the end of the run before. The first run starts when the
// term begins.
func Every(interval time.Duration) When { return When{kind: every, interval: interval} }

// Rate starts a run at each tick, and ticks are an interval apart. If ticks pass during a run, one
// run replaces them all, and later ticks keep the phase. The first tick is at the beginning of the
// term.
func Rate(interval time.Duration) When { return When{kind: rate, interval: interval} }

// Cron starts runs at the times of a cron line in a time zone, such as "Europe/Berlin" or "UTC". The
// line has five fields (minute, hour, day of month, month, day of week), or is one of @hourly,
// @daily, @weekly, @monthly, @yearly and "@every DURATION". "@never" has no ticks, for a job that
// runs only when an operator requests it. A prefix CRON_TZ=ZONE overrides zone.
func Cron(line, zone string) When { return When{kind: cron, line: line, zone: zone} }

// CronWithSeconds is [Cron] for a line with six fields, of which the first has the seconds.
func CronWithSeconds(line, zone string) When {
	return When{kind: cron, line: line, zone: zone, seconds: true}
}

// String returns the value as Go code, for example Every(30s).
func (w When) String() string {
	switch w.kind {
	case cron:
		if w.seconds {
			return fmt.Sprintf("CronWithSeconds(%q, %q)", w.line, w.zone)
		}
		return fmt.Sprintf("Cron(%q, %q)", w.line, w.zone)
	case every, rate:
		return fmt.Sprintf("%v(%v)", w.kind, w.interval)
	}
	return w.kind.String()
}

// Error says what is wrong with one field of a schedule.
type Error struct {
	Name    string // of the schedule; may be empty
	Field   Field  // the invalid field
	Problem string // names the value and what is expected
}

// Field is a part of a schedule that can be invalid.
type Field string

// The fields.
const (
	FieldWhen     Field = "time"     // the When
	FieldInterval Field = "interval" // of Every or Rate
	FieldCron     Field = "cron line"
	FieldZone     Field = "time zone"
	FieldDelay    Field = "initial delay"
	FieldJitter   Field = "jitter"
	FieldDurable  Field = "durability"
	FieldFunction Field = "function"
	FieldOption   Field = "option"

	FieldAttempts    Field = "number of attempts"
	FieldBackoff     Field = "back-off"
	FieldRunTimeout  Field = "run timeout"
	FieldStartWithin Field = "latest start"
	FieldRetryWithin Field = "latest retry"
	FieldDrain       Field = "time to drain"
	FieldLimit       Field = "limit"
)

// Error names the schedule, the field and the problem.
func (e *Error) Error() string {
	if e.Name == "" {
		return fmt.Sprintf("simba: the %s of the schedule: %s", e.Field, e.Problem)
	}
	return fmt.Sprintf("simba: the %s of schedule %.128q: %s", e.Field, e.Name, e.Problem)
}
