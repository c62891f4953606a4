package failover

import (
	"crypto/sha256"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/job/cronnote"
	"github.com/simba-go/simba/internal/schedule"
)

type moment = schedule.Moment

// never is the next tick of a line that has none.
const never = moment(math.MaxInt64)

// line is what the dispatcher knows about a job. It outlasts terms and versions of the file.
type line struct {
	Line         // has only a Name if this process has never listed the job
	listed  bool // this process is active, and its file has the line
	next    moment
	excused time.Duration // the lateness of next that a step of the clock has caused

	record   cronnote.Record // with the changes that are not written yet
	control  job.Control
	attempts job.OwnAttempts // of requests and retries
	runs     []*run          // of this process, without a result, the oldest first
	timer    actor.Timer     // for the next jitter or back-off, or nil
	totals   totals

	crontab  *job.Switches // has the pause of the whole crontab
	edit     job.LineEdit
	replaced []job.Control // of the lines that edit names

	controlStale bool      // a different process may have added a retry, and the listener is reading it
	taking       moment    // the pending tick that this process is taking, or zero
	postponed    moment    // the last tick that this process has made the pending one
	retrying     moment    // the tick whose retry this process is storing, or zero
	reportedWait moment    // the last tick whose wait for late runs is in the log
	late         *lateTick // of the pending tick, or nil
}

// after returns the first tick of the line after m, or never.
func (l *Line) after(m moment) moment {
	if next, ok := l.Plan.Next(m); ok {
		return next
	}
	return never
}

// isFrequency reports whether the line means "so often" rather than a time of day, as in cron(8).
func (l *Line) isFrequency() bool {
	fields := strings.Fields(strings.ToLower(l.Times))
	if fields[0][0] == '@' {
		return fields[0] == "@hourly" || fields[0] == "@every"
	}
	return fields[0][0] == '*' || fields[1][0] == '*'
}

// planID identifies the times of the line in its record.
func (l *Line) planID() string { return digest(l.Times + " " + l.Zone) }

// isDescribedBy reports whether a record is that of a current line with the same times.
func (l *Line) isDescribedBy(r cronnote.Record) bool {
	sameTimes := r.PlanID == l.planID() || !r.Failover && r.When == l.Times && r.Zone == l.Zone
	return r.Retired == 0 && sameTimes
}

// pauses returns the pauses that hold the line at a moment.
func (l *line) pauses(at moment) job.Pauses {
	switches := *l.crontab
	switches.Own = l.control
	return switches.At(milli(at))
}

// skips reports whether a pause keeps a tick from running, now or when it was due. now is before
// tick if the clock has been set back, perhaps into a pause that had ended by then.
func (l *line) skips(tick, now moment) bool {
	p := l.pauses(max(now, tick))
	return p.IsPaused() || tick < fromMilli(p.Ended)
}

// versionOf is the same for files that run the same jobs at the same times.
func versionOf(lines []Line) string {
	var all []string
	for _, l := range lines {
		all = append(all, l.Name+" "+l.planID())
	}
	slices.Sort(all)
	return digest(strings.Join(all, "\n"))
}

func digest(text string) string {
	sum := sha256.Sum256([]byte(text))
	return fmt.Sprintf("%x", sum[:6])
}

func milli(m moment) int64 { return int64(m) / int64(time.Millisecond) }

func fromMilli(ms int64) moment { return moment(ms) * moment(time.Millisecond) }

// timeOf returns the zero time for zero and for never.
func timeOf(m moment) time.Time {
	if m == 0 || m == never {
		return time.Time{}
	}
	return time.Unix(0, int64(m)).UTC()
}

func format(m moment) string { return timeOf(m).Format("2006-01-02 15:04:05 UTC") }
