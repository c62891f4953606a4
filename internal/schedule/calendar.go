//deterministic:ignore this file reads time zones

package schedule

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"math/bits"
	"reflect"
	"sync"
	"time"
)

// calendar is a cron expression in a time zone.
type calendar struct {
	expression
	zone *time.Location
	// hourly says that the line has ticks in each hour of the day. Such a line means a frequency
	// and follows real time, also when an hour comes twice. Other lines mean a time of day, which
	// comes once a day.
	hourly bool
}

// searchYears limits the search for the next tick. Two ticks are at most 40 years apart: 29
// February is a Sunday in 2088, and then in 2128.
const searchYears = 41

// newCalendar parses a cron line and loads a time zone.
func newCalendar(w When) (*calendar, []*Error) {
	zone := w.zone
	var problems []*Error
	e, err := parse(w.line, w.seconds)
	if err == nil && !e.anyZone && e.nextLocal(time.Unix(0, 0).UTC()).IsZero() {
		err = fmt.Errorf("%s never runs: the month has no such day", quote(w.line))
	}
	if err != nil {
		problems = append(problems, &Error{Field: FieldCron, Problem: err.Error()})
	}
	if e.zoneName != "" && zone != "" && e.zoneName != zone {
		e.warn("the time zone %s in the expression overrides %s", quote(e.zoneName), quote(zone))
	}
	if e.anyZone {
		zone = cmp.Or(zone, "UTC")
	}
	e.zoneName = cmp.Or(e.zoneName, zone)
	loc, err := loadZone(e.zoneName, time.LoadLocation)
	if err != nil {
		problems = append(problems, &Error{Field: FieldZone, Problem: err.Error()})
	}
	if len(problems) > 0 {
		return nil, problems
	}
	const allHours = 1<<24 - 1
	return &calendar{expression: e, zone: shareZone(loc), hourly: e.hours == allHours || e.every != 0}, nil
}

// zones has the last *time.Location of each name. One takes several kilobytes.
var zones sync.Map

// shareZone returns an earlier copy of loc, unless the tz database has changed since.
func shareZone(loc *time.Location) *time.Location {
	if known, ok := zones.Load(loc.String()); ok && reflect.DeepEqual(known, loc) {
		return known.(*time.Location)
	}
	zones.Store(loc.String(), loc)
	return loc
}

// loadZone loads a time zone that is the same on all machines.
func loadZone(name string, load func(string) (*time.Location, error)) (*time.Location, error) {
	switch name {
	case "":
		return nil, errors.New(`missing: want the name of a time zone, such as "Europe/Berlin" or "UTC"`)
	case "Local", "localtime":
		return nil, fmt.Errorf(`%q depends on the machine, and the next leader may have another one: want a name, such as "Europe/Berlin" or "UTC"; `+
			"in Go, simba.LocalZone returns that of this machine", name)
	}
	if loc, err := load(name); err == nil {
		return loc, nil
	}
	if _, err := load("Europe/Berlin"); err != nil {
		return nil, fmt.Errorf(`cannot load %s, because this machine has no time zone database: install tzdata, or add import _ "time/tzdata" to the program`, quote(name))
	}
	return nil, fmt.Errorf(`unknown time zone %s: want a name of the tz database, such as "Europe/Berlin" or "UTC"`, quote(name))
}

// nextLocal returns the first matching local time after from, or the zero time if there is none.
// Local times are represented in UTC.
func (e *expression) nextLocal(from time.Time) time.Time {
	t := from.Truncate(time.Second).Add(time.Second)
	for limit := from.AddDate(searchYears, 0, 0); t.Before(limit); {
		switch year, month, day := t.Date(); {
		case !e.months.has(int(month)):
			t = time.Date(year, month+1, 1, 0, 0, 0, 0, time.UTC)
		case !e.matchesDay(t):
			t = time.Date(year, month, day+1, 0, 0, 0, 0, time.UTC)
		case !e.hours.has(t.Hour()):
			t = t.Truncate(time.Hour).Add(time.Hour)
		case !e.minutes.has(t.Minute()):
			t = t.Truncate(time.Minute).Add(time.Minute)
		case !e.seconds.has(t.Second()):
			const nextMinute = 1 << 60
			t = t.Add(time.Duration(bits.TrailingZeros64(uint64(e.seconds|nextMinute)>>t.Second())) * time.Second)
		default:
			return t
		}
	}
	return time.Time{}
}

func (e *expression) matchesDay(t time.Time) bool {
	day, weekday := e.days.has(t.Day()), e.weekdays.has(int(t.Weekday()))
	for _, d := range e.relative {
		if d.inWeekdayField() {
			weekday = weekday || d.matches(t)
		} else {
			day = day || d.matches(t)
		}
	}
	if e.eitherDay {
		return day || weekday
	}
	return day && weekday
}

// next returns the first tick after a moment, or false if there is none.
//
// A time zone is a sequence of periods, each with a constant offset from UTC. Between
// two periods the local clock jumps:
//   - If it jumps forward, it leaves out some local times. If there are ticks among them, one tick at the
//     moment of the jump replaces them all.
//   - If it is set back, some local times come twice. Only the first time has ticks.
//
// Hourly lines follow real time in both cases.
//
// TestCronMatchesModel checks all zones up to 2100 against a minute-by-minute model.
func (c *calendar) next(after Moment) (Moment, bool) {
	if c.never {
		return 0, false
	}
	if every := Moment(c.every); every != 0 {
		tick := after + every - (after%every+every)%every
		return tick, tick > after
	}
	at := time.Unix(0, int64(after)).In(c.zone)
	start, end := zoneBounds(at)
	offset := utcOffset(at)
	from := localAsUTC(at, offset) // the tick is later than this local time
	if !start.IsZero() {
		from = c.skipRepeated(from, start, utcOffset(start.Add(-1).In(c.zone)))
	}
	const maxPeriods = 10 * searchYears // more than any zone has in searchYears
	for range maxPeriods {
		local := c.nextLocal(from)
		if local.IsZero() || local.Year() >= time.Unix(0, math.MaxInt64).Year() {
			return 0, false
		}
		tick := local.Add(-offset)
		if end.IsZero() || tick.Before(end) {
			return Moment(tick.UnixNano()), true
		}
		end = end.In(c.zone)
		nextOffset := utcOffset(end)
		if !c.hourly && local.Before(localAsUTC(end, nextOffset)) { // the clock jumps over this time
			return Moment(end.UnixNano()), true
		}
		from = c.skipRepeated(localAsUTC(end, nextOffset).Add(-1), end, offset)
		offset = nextOffset
		_, end = zoneBounds(end)
	}
	return 0, false
}

// zoneBounds returns a period around t with a constant offset from UTC. Where zone data has a rule
// instead of a list of changes, package time ends the last period of a leap year a day too early,
// even if t is on that day.
func zoneBounds(t time.Time) (start, end time.Time) {
	start, end = t.ZoneBounds()
	if !end.IsZero() && !end.After(t) {
		end = end.Add(24 * time.Hour)
	}
	return start, end
}

// skipRepeated returns the local time after which a period may have ticks: from, or a later time if the clock
// was set back at the start of the period. The local times that come for the second time are skipped then,
// except for hourly lines. oldOffset is the offset of the period before.
func (c *calendar) skipRepeated(from, start time.Time, oldOffset time.Duration) time.Time {
	if shown := localAsUTC(start, oldOffset).Add(-1); !c.hourly && from.Before(shown) {
		return shown
	}
	return from
}

// utcOffset returns by how much local time is ahead of UTC at t.
func utcOffset(t time.Time) time.Duration {
	_, seconds := t.Zone()
	return time.Duration(seconds) * time.Second
}

// localAsUTC returns what a clock with this offset from UTC shows at t, as a time in UTC.
func localAsUTC(t time.Time, offset time.Duration) time.Time { return t.UTC().Add(offset) }

// WallClock reads the machine's wall clock.
func WallClock() Moment { return Moment(time.Now().UnixNano()) }

// inRFC3339 writes a moment as simba jobs run --tick reads it.
func inRFC3339(m Moment) string { return time.Unix(0, int64(m)).UTC().Format(time.RFC3339Nano) }
