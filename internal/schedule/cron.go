package schedule

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/simba-go/simba/internal/schedule/durations"
)

// maxExpression is the limit of a cron expression, in bytes.
const maxExpression = 1024

const cronFormat = `want minute, hour, day of month, month and day of week, such as "0 3 * * *", ` + orShorthand

const secondsFormat = `want second, minute, hour, day of month, month and day of week, such as "30 0 3 * * *", ` + orShorthand

const orShorthand = `or one of @hourly, @daily, @weekly, @monthly, @yearly, @never and "@every 90m"`

// expression is a parsed cron expression.
type expression struct {
	seconds, minutes, hours, days, months, weekdays valueSet

	relative  []relativeDay // further days and weekdays, sorted
	eitherDay bool          // a date needs to match only one of days and weekdays
	every     time.Duration // the interval of @every; the sets are then empty
	never     bool          // @never, which has no ticks; the sets are then empty
	anyZone   bool          // the ticks do not depend on a time zone
	zoneName  string        // from a CRON_TZ= prefix
	warnings  []string      // how the parts on which dialects disagree were read
}

// valueSet has one bit for each value that a field matches.
type valueSet uint64

func (s valueSet) has(value int) bool { return s&(1<<value) != 0 }

// onlySecondZero is the seconds of an expression that has no field for them.
const onlySecondZero = valueSet(1)

// cronField describes one field.
type cronField struct {
	name     string
	min, max int
	cycle    int      // number of distinct values: Sunday is both 0 and 7
	words    []string // names of the values, starting at min
}

var cronFields = [...]cronField{
	{"minute", 0, 59, 60, nil},
	{"hour", 0, 23, 24, nil},
	{"day of month", 1, 31, 31, nil},
	{"month", 1, 12, 12, strings.Fields("january february march april may june july august september october november december")},
	{"day of week", 0, 7, 7, strings.Fields("sunday monday tuesday wednesday thursday friday saturday")},
}

// secondField comes before the five others, in an expression that has it.
var secondField = cronField{"second", 0, 59, 60, nil}

var shorthands = map[string]string{
	"@hourly": "0 * * * *", "@daily": "0 0 * * *", "@midnight": "0 0 * * *", "@weekly": "0 0 * * 0",
	"@monthly": "0 0 1 * *", "@yearly": "0 0 1 1 *", "@annually": "0 0 1 1 *",
}

// parse reads a cron expression. After an error, only zoneName and anyZone are meaningful.
func parse(line string, withSeconds bool) (e expression, err error) {
	if len(line) > maxExpression {
		return e, fmt.Errorf("%s has %d bytes: want at most %d", quote(line), len(line), maxExpression)
	}
	zone, fields := splitLine(line)
	e.zoneName = zone
	e.seconds = onlySecondZero
	format := cronFormat
	if withSeconds {
		format = secondsFormat
	}
	if len(fields) == 0 {
		return e, errors.New("empty: " + format)
	}
	switch first := strings.ToLower(fields[0]); {
	case first == "@every":
		e.anyZone = true
		err = e.parseInterval(strings.Join(fields[1:], " "))
	case first == "@never" && len(fields) == 1:
		e.never, e.anyZone = true, true
	case first == "@reboot":
		err = errors.New("a cluster has no boot time: use Run or Once")
	case len(fields) == 1 && shorthands[first] != "":
		err = e.parseFields(strings.Fields(shorthands[first]))
	case first[0] == '@':
		err = errors.New(format)
	default:
		hasYear := withSeconds && hasAnyYear(fields)
		if hasYear {
			fields = fields[:len(fields)-1]
		}
		if err := checkCount(fields, withSeconds); err != nil {
			return e, fmt.Errorf("%s %w", quote(line), err)
		}
		if err := checkLists(fields); err != nil {
			return e, fmt.Errorf("%s %w", quote(line), err)
		}
		if err = e.parseFields(fields); err == nil {
			e.warnOfDialect(fields, hasYear)
		} else if isFromAWS(fields) {
			err = fmt.Errorf("%w; for a line of AWS, %s", err, adviceForAWS(fields))
		}
	}
	if err != nil {
		return e, fmt.Errorf("%s: %w", quote(line), err)
	}
	return e, nil
}

// splitLine returns the zone in the prefix of a line, if it has one, and the other fields.
func splitLine(line string) (zone string, fields []string) {
	fields = strings.Fields(line)
	if len(fields) > 0 {
		if key, zone, ok := strings.Cut(fields[0], "="); ok && (key == "CRON_TZ" || key == "TZ") {
			return strings.Trim(zone, `"'`), fields[1:]
		}
	}
	return "", fields
}

// checkCount checks the number of fields. The error names the call that accepts it, if there is one.
func checkCount(fields []string, withSeconds bool) error {
	switch count := len(fields); {
	case withSeconds && count == 5:
		return fmt.Errorf("has 5 instead of 6 fields: %s; without seconds, use simba.Cron", secondsFormat)
	case withSeconds && count == 7:
		return fmt.Errorf("has 7 instead of 6 fields: %s; a year must be *", secondsFormat)
	case withSeconds && count != 6:
		return fmt.Errorf("has %d instead of 6 fields: %s", count, secondsFormat)
	case !withSeconds && isFromAWS(fields):
		return fmt.Errorf("has 6 instead of 5 fields: for a line of AWS, %s", adviceForAWS(fields))
	case !withSeconds && count == 6:
		return fmt.Errorf("has 6 instead of 5 fields: %s; in Go, simba.CronWithSeconds takes seconds first", cronFormat)
	case !withSeconds && count != 5:
		return fmt.Errorf("has %d instead of 5 fields: %s", count, cronFormat)
	}
	return nil
}

// checkLists names two typing errors that would otherwise be reported as invalid values.
func checkLists(fields []string) error {
	for _, field := range fields {
		for item := range strings.SplitSeq(field, ",") {
			switch {
			case item == "":
				return fmt.Errorf("has an extra comma in %s", quote(field))
			case strings.HasPrefix(item, "*-"), strings.HasPrefix(item, "?-"):
				return fmt.Errorf("has a range from an asterisk in %s: want a number before the -", quote(field))
			}
		}
	}
	return nil
}

func (e *expression) parseInterval(text string) (err error) {
	e.every, err = durations.Parse(text)
	if err != nil || e.every < minInterval || e.every > maxDelay {
		return fmt.Errorf("want an interval from %v to %.0fh, such as 90m or 1d", minInterval, maxDelay.Hours())
	}
	e.warn("ticks are the multiples of %v since 1970 UTC, and do not count from the start of the process", e.every)
	return nil
}

// parseFields reads five fields, or six with the seconds.
func (e *expression) parseFields(fields []string) error {
	withSeconds := len(fields) > len(cronFields)
	if withSeconds {
		if err := e.parseSeconds(fields[0]); err != nil {
			return err
		}
		fields = fields[1:]
	}
	for i, set := range []*valueSet{&e.minutes, &e.hours, &e.days, &e.months, &e.weekdays} {
		earlier := len(e.relative)
		for item := range strings.SplitSeq(fields[i], ",") {
			if day, ok, err := e.parseRelative(cronFields[i], item); err != nil { //deterministic:ignore it reads no clock
				return err
			} else if ok {
				e.relative = append(e.relative, day)
				continue
			}
			values, err := e.parseItem(cronFields[i], item)
			if err != nil {
				return err
			}
			*set |= values
		}
		if *set != 0 && len(e.relative) > earlier {
			e.warnOfMixedList(cronFields[i], fields[i]) //deterministic:ignore it reads only the expression
		}
	}
	slices.SortFunc(e.relative, relativeDay.compare) //deterministic:ignore it reads no clock
	e.relative = slices.Compact(e.relative)
	e.combineDays(fields[2], fields[4])
	if withSeconds && e.eitherDay {
		e.warn("a date must match the day of month OR the day of week; Spring requires both")
	}
	return nil
}

func (e *expression) parseSeconds(field string) error {
	e.seconds = 0
	for item := range strings.SplitSeq(field, ",") {
		values, err := e.parseItem(secondField, item)
		if err != nil {
			return err
		}
		e.seconds |= values
	}
	return nil
}

// combineDays decides whether a date must match both day fields. cron(8) looks at their first
// characters, whereas Kubernetes and most libraries look for an asterisk without a step.
func (e *expression) combineDays(days, weekdays string) {
	e.eitherDay = !isWildcard(days[:1]) && !isWildcard(weekdays[:1])
	eitherElsewhere := !slices.ContainsFunc(strings.Split(days+","+weekdays, ","), func(item string) bool {
		return isWildcard(strings.TrimSuffix(item, "/1"))
	})
	switch {
	case e.eitherDay && len(e.relative) > 0:
		e.warn("a date must match the day of month %s OR the day of week %s, so each adds its own days; "+
			"Quartz refuses this; the last working day of a month is LW, and the first is 1W, with * as the day of week",
			quote(days), quote(weekdays))
	case e.eitherDay == eitherElsewhere:
	case e.eitherDay:
		e.warn("a date must match the day of month OR the day of week, as in cron(8), because neither field starts with *; Kubernetes requires both")
	default:
		e.warn("a date must match the day of month AND the day of week, as in cron(8), because one field starts with *; Kubernetes accepts either")
	}
}

func isWildcard(text string) bool { return text == "*" || text == "?" }

// parseItem reads one item of a list: a value, a range or an asterisk, with an optional step.
func (e *expression) parseItem(f cronField, item string) (set valueSet, err error) {
	span, stepText, hasStep := strings.Cut(item, "/")
	first, last, err := f.parseRange(span, hasStep)
	if err != nil {
		return 0, err
	}
	step := 1
	if hasStep {
		step, err = strconv.Atoi(stepText)
		if err != nil || step < 1 {
			return 0, fmt.Errorf("invalid step %s of the %s: want a number above zero", quote(stepText), f.name)
		}
	}
	if step > last-first+1 {
		e.warn("%s matches only the %s %d, as in cron(8), because the step exceeds the range; for an interval use @every", quote(item), f.name, first)
	}
	if f.name == "day of week" && hasStep && !strings.ContainsAny(span, "-*?") && step <= last-first+1 {
		e.warnOfStepFromDay(item, first, step)
	}
	for value := first; value <= last; value++ {
		if (value-first)%step == 0 {
			set |= 1 << (f.min + (value-f.min)%f.cycle)
		}
	}
	return set, nil
}

// warnOfStepFromDay warns about an item such as THU/2, which may seem to mean each second Thursday.
func (e *expression) warnOfStepFromDay(item string, first, step int) {
	const sunday = 7
	var readings []string
	if 0 < first && first < sunday && (sunday-first)%step == 0 {
		readings = append(readings, "includes Sunday, because the days of the week go up to 7, as in cron(8); Kubernetes stops at Saturday")
	}
	if 1 < step && step < 7 {
		readings = append(readings, "runs in each week, because a step counts days and not weeks")
	}
	if len(readings) > 0 {
		e.warn("%s %s", quote(item), strings.Join(readings, "; it "))
	}
}

// parseRange returns the bounds of a range. If it wraps around, last is in the next cycle.
func (f cronField) parseRange(span string, hasStep bool) (first, last int, err error) {
	if isWildcard(span) {
		return f.min, f.max, nil
	}
	from, to, isRange := strings.Cut(span, "-")
	first, err = f.parseValue(from)
	switch {
	case err != nil:
		return 0, 0, err
	case isRange:
		last, err = f.parseValue(to)
		if last < first {
			last += f.cycle
		}
		return first, last, err
	case hasStep:
		return first, f.max, nil
	}
	return first, first, nil
}

func (f cronField) parseValue(text string) (int, error) {
	if n, err := strconv.Atoi(text); err == nil && f.min <= n && n <= f.max {
		return n, nil
	}
	lower := strings.ToLower(text)
	for i, word := range f.words {
		if len(lower) >= 3 && strings.HasPrefix(word, lower) {
			return f.min + i, nil
		}
	}
	hint := ""
	if f.words != nil {
		hint = " or a name such as " + strings.ToUpper(f.words[0][:3])
	}
	switch letters := strings.Trim(lower, "0123456789("); {
	case letters == "h", letters == "~":
		hint += "; H and ~ are not supported: choose a value, and spread the runs with jitter"
	case strings.Contains(letters, "#"), letters == "l", letters == "w", letters == "lw":
		hint += "; L and W belong in the day of month, L and # in the day of week"
	}
	return 0, fmt.Errorf("invalid %s %s: want %d to %d%s", f.name, quote(text), f.min, f.max, hint)
}

func (e *expression) warn(format string, args ...any) {
	e.warnings = append(e.warnings, fmt.Sprintf(format, args...))
}

// quote returns the start of a text in quotes, so that long input gives a short error.
func quote(text string) string {
	const most = 64
	if len(text) > most {
		return strconv.Quote(text[:most]) + "..."
	}
	return strconv.Quote(text)
}
