package human

import (
	"errors"
	"slices"
	"time"
)

// ParseTime reads a time in RFC 3339, or as simba jobs prints it: in the zone of now, and without
// the date if it is on the day of now.
func ParseTime(text string, now time.Time) (time.Time, error) {
	for _, layout := range []string{time.RFC3339, "2006-01-02 15:04:05Z07:00"} { // as from date --rfc-3339
		if t, err := time.Parse(layout, text); err == nil {
			return t, nil
		}
	}
	if _, err := time.Parse(time.TimeOnly, text); err == nil {
		text = now.Format(time.DateOnly) + " " + text
	}
	for _, layout := range []string{time.DateTime, "2006-01-02 15:04"} {
		if wall, err := time.Parse(layout, text); err == nil {
			return inZone(wall, now.Location())
		}
	}
	return time.Time{}, errors.New(`want a date and a time, such as 2027-01-31T03:00:00Z or "2027-01-31 04:00"`)
}

// inZone returns the only moment at which the clocks of zone show wall. [time.ParseInLocation] would
// guess around a change of the clocks.
func inZone(wall time.Time, zone *time.Location) (time.Time, error) {
	var found []time.Time
	for _, near := range []time.Time{wall.AddDate(0, 0, -1), wall.AddDate(0, 0, 1)} {
		_, offset := near.In(zone).Zone()
		t := wall.Add(-time.Duration(offset) * time.Second)
		if _, actual := t.In(zone).Zone(); actual == offset {
			found = append(found, t)
		}
	}
	if found = slices.CompactFunc(found, time.Time.Equal); len(found) != 1 {
		return time.Time{}, errors.New("the clocks were changed, so that time came twice or never; " +
			"give it with an offset, such as 2027-10-31T02:30:00+01:00")
	}
	return found[0], nil
}
