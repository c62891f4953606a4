package schedule

import (
	"slices"
	"strings"
)

// hasAnyYear reports whether fields are the seven of Quartz, with a year that restricts nothing.
func hasAnyYear(fields []string) bool { return len(fields) == 7 && fields[6] == "*" }

// isFromAWS reports whether fields have the form of AWS: no seconds, a ? in one of the day fields,
// and the year *. Quartz and Spring allow no ? at those places.
func isFromAWS(fields []string) bool {
	return len(fields) == 6 && fields[5] == "*" && (fields[2] == "?" || fields[4] == "?")
}

// adviceForAWS says how to write a line of AWS.
func adviceForAWS(fields []string) string {
	advice := "use the five fields " + quote(strings.Join(fields[:5], " ")) + " (in Go, with simba.Cron)"
	if days, ok := weekdaysInQuartz(fields[4]); ok {
		advice += ", but with the days " + weekdayNames(days)
	}
	return advice
}

// warnOfDialect warns if valid fields seem to be written for AWS or Quartz, and have different
// times there. hadYear says that a seventh field was removed.
func (e *expression) warnOfDialect(fields []string, hadYear bool) {
	days, weekdays := fields[len(fields)-3], fields[len(fields)-1]
	switch {
	case isFromAWS(fields) && !hadYear:
		e.warn("the line means second %s, minute %s and hour %s, but in AWS minute %[1]s and hour %[2]s; for that, %[4]s",
			quote(fields[0]), quote(fields[1]), quote(fields[2]), adviceForAWS(fields))
	case days == "?" || hadYear:
		if quartz, ok := weekdaysInQuartz(weekdays); ok && quartz != e.weekdays {
			e.warn("the day of week %s means %s, as in cron(8) and Spring, but %s in Quartz and AWS; write the names of the days",
				quote(weekdays), weekdayNames(e.weekdays), weekdayNames(quartz))
		}
	}
}

// weekdaysInQuartz returns the days of a valid field if Sunday is 1. ok is false if the field
// has no day as a number, or has the day 0, an L or a #.
func weekdaysInQuartz(field string) (days valueSet, ok bool) {
	quartz := cronFields[4]
	quartz.min = 1
	items := strings.Split(field, ",")
	for _, item := range items {
		values, err := new(expression).parseItem(quartz, item)
		if err != nil {
			return 0, false
		}
		days |= values >> 1
	}
	return days, slices.ContainsFunc(items, func(item string) bool {
		span, _, _ := strings.Cut(item, "/")
		return strings.ContainsAny(span, "1234567")
	})
}

// weekdayNames returns a field that matches days, such as MON,TUE.
func weekdayNames(days valueSet) string {
	var names []string
	for day, word := range cronFields[4].words {
		if days.has(day) {
			names = append(names, strings.ToUpper(word[:3]))
		}
	}
	return strings.Join(names, ",")
}
