//deterministic:ignore this file converts stored times; it reads no clock, and no actor uses it

package job

import (
	"encoding/json"
	"strings"
	"time"
)

// PeriodRun is the last run of simba once --per that has begun for a name. It is a stored format:
// JSON in the checkpoint of [PeriodName], because the record of a key has no start.
type PeriodRun struct {
	Key  string    `json:"key"`            // see [PeriodKey]
	At   time.Time `json:"at"`             // in the zone of the periods
	By   string    `json:"by"`             // the label of the process
	Zone string    `json:"zone,omitempty"` // the name of that zone; it may be missing
	// Since is the start of the first period of those that lead up to this one without a gap. It is
	// zero if the period before had no run.
	Since time.Time `json:"since,omitzero"`
}

// After returns r as the successor of last, which may be the zero value.
func (r PeriodRun) After(last PeriodRun) PeriodRun {
	start, length := r.Period()
	lastStart, lastLength := last.Period()
	switch step := start.Sub(lastStart); {
	case length != lastLength, step > length+length/2: // a change of the clocks can lengthen a period
	case step <= 0 || !last.Since.IsZero():
		r.Since = last.Since
	default:
		r.Since = lastStart
	}
	return r
}

// IsRegular reports whether each period has had a run for a week. Without that evidence, a gap may
// be intended: the crontab can skip nights or weekends.
func (r PeriodRun) IsRegular() bool {
	const week = 7*24*time.Hour - time.Hour // when the clocks go forward
	start, _ := r.Period()
	return !r.Since.IsZero() && start.Sub(r.Since) >= week
}

const periodLayout = "2006-01-02T15:04:05"

// PeriodKey returns the key of a period. The clock of start shows the local time for a period of
// more than an hour, and otherwise UTC.
func PeriodKey(start time.Time, length time.Duration) string {
	return start.Format(periodLayout) + "_" + length.String()
}

// ParsePeriodRun returns the run in the text of a note, and whether there is one.
func ParsePeriodRun(text string) (r PeriodRun, ok bool) {
	value, _ := ParseCheckpoint(text)
	if json.Unmarshal([]byte(value), &r) != nil {
		return PeriodRun{}, false
	}
	return r, true
}

// Period returns the start and the length of the run's period, or zeros if the key is invalid. If
// the clocks have changed between the start and the run, start is wrong by that much.
func (r PeriodRun) Period() (start time.Time, length time.Duration) {
	clock, duration, _ := strings.Cut(r.Key, "_")
	length, err := time.ParseDuration(duration)
	if err != nil || length <= 0 {
		return time.Time{}, 0
	}
	offset := 0
	if length > time.Hour {
		_, offset = r.At.Zone()
	}
	start, err = time.ParseInLocation(periodLayout, clock, time.FixedZone("", offset))
	if err != nil {
		return time.Time{}, 0
	}
	return start.UTC(), length
}
