//deterministic:ignore this file computes with given dates

package schedule

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
	"time"
)

// relativeDay is an item of a day field whose date depends on the month: one with L, W or #.
type relativeDay struct {
	kind    relativeKind
	n       int
	weekday time.Weekday
}

type relativeKind uint8

const (
	beforeLastDay  relativeKind = iota // L and L-n: n days before the last day
	lastWorkday                        // LW
	nearestWorkday                     // nW: the day from Monday to Friday that is nearest to day n
	lastWeekday                        // FRIL
	nthWeekday                         // FRI#n
)

func (d relativeDay) compare(other relativeDay) int {
	return cmp.Or(cmp.Compare(d.kind, other.kind), cmp.Compare(d.n, other.n), cmp.Compare(d.weekday, other.weekday))
}

// inWeekdayField reports whether the item belongs to the day of week, and not to the day of month.
func (d relativeDay) inWeekdayField() bool { return d.kind >= lastWeekday }

// matches reports whether the date of t is this day.
func (d relativeDay) matches(t time.Time) bool {
	year, month, day := t.Date()
	last := time.Date(year, month+1, 0, 0, 0, 0, 0, time.UTC).Day()
	switch d.kind {
	case beforeLastDay:
		return day == last-d.n
	case lastWorkday:
		return day == workdayNear(t, last, last)
	case nearestWorkday:
		return d.n <= last && day == workdayNear(t, d.n, last)
	case lastWeekday:
		return t.Weekday() == d.weekday && day+7 > last
	}
	return t.Weekday() == d.weekday && (day+6)/7 == d.n
}

// workdayNear returns the day from Monday to Friday that is nearest to day, within the month of t.
func workdayNear(t time.Time, day, last int) int {
	switch weekday := t.AddDate(0, 0, day-t.Day()).Weekday(); {
	case weekday == time.Saturday && day == 1:
		return day + 2
	case weekday == time.Saturday:
		return day - 1
	case weekday == time.Sunday && day == last:
		return day - 2
	case weekday == time.Sunday:
		return day + 1
	}
	return day
}

// parseRelative reads an item with L, W or #. ok is false for other items, and in other fields.
func (e *expression) parseRelative(f cronField, item string) (d relativeDay, ok bool, err error) {
	switch lower := strings.ToLower(item); {
	case f.name == "day of month" && strings.ContainsAny(lower, "lw"):
		d, ok = parseRelativeDate(lower)
		if !ok {
			err = fmt.Errorf("invalid day of month %s: want 1 to 31, L, L-1 to L-30, LW, or 1W to 31W", quote(item))
		}
	case f.name == "day of week" && strings.ContainsAny(lower, "l#"): // no name of a day has an L
		name, nth, numbered := strings.Cut(lower, "#")
		switch {
		case !numbered:
			d.kind = lastWeekday
			name, ok = strings.CutSuffix(lower, "l")
		case nth == "l":
			d.kind, ok = lastWeekday, true
		default:
			d.kind = nthWeekday
			d.n, ok = parseNumber(nth, 5)
		}
		value, invalid := f.parseValue(name)
		if !ok || invalid != nil {
			return d, false, fmt.Errorf("invalid day of week %s: want one day with L or with #1 to #5, such as FRIL or FRI#3", quote(item))
		}
		d.weekday = time.Weekday(value % 7)
		if name == strconv.Itoa(value) {
			e.warn("%s means a %v, because days count as in cron(8); in Quartz and AWS, 1 is Sunday; write the name of the day", quote(item), d.weekday)
		}
	}
	return d, ok, err
}

// warnOfMixedList warns about a valid list of relative and plain items, in which an L, W or # may
// seem to apply to a plain item as well.
func (e *expression) warnOfMixedList(f cronField, list string) {
	var plain string // the last such item
	var afterOffset, misleads bool
	for item := range strings.SplitSeq(strings.ToUpper(list), ",") {
		switch {
		case f.name == "day of week" && strings.ContainsAny(item, "L#"):
			misleads = true
		case f.name == "day of month" && strings.ContainsAny(item, "LW"):
			afterOffset = afterOffset || strings.HasPrefix(item, "L-")
			misleads = misleads || item[0] != 'L' && plain != ""
		default:
			plain, misleads = item, misleads || afterOffset
		}
	}
	if !misleads {
		return
	}
	meaning, example := "that day of each month", "1W,15W or L-1,L-2"
	if f.name == "day of week" {
		meaning, example = "those days of each week", "MON#1,MON#3"
		if day, err := f.parseValue(plain); err == nil {
			meaning = "each " + time.Weekday(day%7).String()
		}
	}
	e.warn("in %s, %s means %s, because L, W and # apply to one item of a list; to apply them to each, write %s",
		quote(list), quote(plain), meaning, example)
}

func parseRelativeDate(text string) (d relativeDay, ok bool) {
	switch {
	case text == "l":
		return relativeDay{kind: beforeLastDay}, true
	case text == "lw":
		return relativeDay{kind: lastWorkday}, true
	case strings.HasPrefix(text, "l-"):
		d.n, ok = parseNumber(text[2:], 30)
	case strings.HasSuffix(text, "w"):
		d.kind = nearestWorkday
		d.n, ok = parseNumber(text[:len(text)-1], 31)
	}
	return d, ok
}

// parseNumber reads a number from 1 to most.
func parseNumber(text string, most int) (n int, ok bool) {
	n, err := strconv.Atoi(text)
	return n, err == nil && 1 <= n && n <= most
}
