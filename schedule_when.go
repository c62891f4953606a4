package simba

import (
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/simba-go/simba/internal/schedule"
	"github.com/simba-go/simba/internal/schedule/localzone"
)

// When says when a scheduled function runs. [Every], [Rate], [Cron] and [CronWithSeconds] return
// one.
type When schedule.When

// String returns the schedule as it was written, for example Every(30s).
func (w When) String() string { return schedule.When(w).String() }

// NextTimes returns the first n ticks after a time, for example for the preview in a form. n is 0 to
// 10,000. The times of a cron expression are in its zone, and "@never" has none. For [Every] and
// [Rate], whose ticks depend on the term, it assumes an instant run at the time after.
//
// If w is invalid, the error is that of [CheckSchedule].
func (w When) NextTimes(after time.Time, n int) ([]time.Time, error) {
	return schedule.When(w).NextTimes(after, n)
}

// Every is a fixed delay: each run begins an interval after the end of the previous one. The first
// run begins immediately. A new leader continues a pause of a minute or more, unless the last run was
// cut off; a shorter pause ends with the term. The interval is at least 100µs.
func Every(interval time.Duration) When { return When(schedule.Every(interval)) }

// Rate is a fixed rate: ticks come an interval apart, however long a run takes. One run makes up for
// all ticks that pass during a run, and later ticks keep to the rhythm. The first tick comes
// immediately. A new leader continues the rhythm if the schedule is [Durable], which is the default for
// a minute or more; otherwise each term begins with a tick. The interval is at least 100µs.
func Rate(interval time.Duration) When { return When(schedule.Rate(interval)) }

// Cron follows a cron line by the wall clock of a time zone of the tz database, such as
// "Europe/Berlin" or "UTC". The line has five fields (minute, hour, day of month, month, day of
// week), or is one of @hourly, @daily, @weekly, @monthly, @yearly, "@every DURATION" and "@never",
// which runs only when an operator asks for it. A prefix CRON_TZ=ZONE overrides zone, which may
// then be empty. The day of month may be L (the last day), L-3, LW or 15W (the nearest day from
// Monday to Friday), and the day of week FRIL (the last Friday) or FRI#3 (the third). Where
// dialects disagree, cron(8) decides, and the client logs how it has read the expression.
//
// On a day on which the zone's clock changes, a time that is skipped runs right after the gap, and a
// time that comes twice runs the first time. Lines with ticks in each hour of the day go by real time
// instead.
func Cron(line, zone string) When { return When(schedule.Cron(line, zone)) }

// CronWithSeconds is [Cron] for a line with six fields, as in Spring and robfig/cron with its option
// WithSeconds. The first field has the seconds, from 0 to 59. The other fields, the shorthands such
// as @daily, and all options work as with Cron. A seventh field, the year, is allowed if it is *.
//
// The day of week 1 is Monday, whereas it is Sunday in Quartz, so write the names of days. The six
// fields of AWS have no seconds: remove the year, and use Cron. The client logs a warning with both
// readings for a line that seems to be written for one of these.
func CronWithSeconds(line, zone string) When { return When(schedule.CronWithSeconds(line, zone)) }

// LocalZone returns the name of this machine's time zone, for [Cron]. It looks at the variable TZ,
// /etc/localtime and /etc/timezone. If none names a zone that agrees with [time.Local], as in a
// container with the /etc/localtime of its host, it searches the tz database for that clock, and
// fails if it finds none.
//
// It logs one warning to [slog.Default] if it had to search, or if it returns "UTC" for a TZ that
// cannot be loaded or although the local clock differs.
//
// All processes of a schedule must have the same zone: a different one counts as a change of the
// times. Prefer a fixed name where you can.
func LocalZone() (string, error) {
	name, warning, err := localzone.Name()
	if err != nil {
		return "", fmt.Errorf("simba: %w; set TZ to a name such as Europe/Berlin", err)
	}
	if warning != "" {
		zoneWarning.Do(func() {
			slog.Warn("simba: " + warning + `; set TZ to a name such as Europe/Berlin; without time zone data, also add import _ "time/tzdata"`)
		})
	}
	return name, nil
}

// zoneWarning limits the warning of [LocalZone], which a program may call for each of its jobs.
var zoneWarning sync.Once
