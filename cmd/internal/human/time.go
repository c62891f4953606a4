package human

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

var (
	// attachedZone matches a time of day that a zone follows without a space.
	attachedZone = regexp.MustCompile(`(?i)(\d:\d\d(?:[.,]\d+)?|T\d{6})(Z|[+-][\d:]+)`)
	// timeSeparator matches the T of ISO 8601.
	timeSeparator = regexp.MustCompile(`(?i)(\d)T(\d)`)
	offset        = regexp.MustCompile(`^(?:UTC|GMT)?([+-])([01]?\d)(?::?([0-5]\d))?$`)
	zoneName      = regexp.MustCompile(`^\[?([A-Z]{3,5}|[A-Z][\w-]*(?:/[\w+-]+)+)]?$`)
	weekday       = regexp.MustCompile(`^(?:Mon|Tue|Wed|Thu|Fri|Sat|Sun),?$`)
)

var errTimeFormat = errors.New(`want a date and a time, such as 2027-01-31T03:00:00Z or "2027-01-31 04:00 +01:00"`)

// ParseTime reads a time as ISO 8601, RFC 2822, date(1), psql, Go or simba print it, or as @SECONDS
// since 1970. A time without a zone is in the zone of now, and one without a date is on its day.
// The zone may be an offset, a name such as Europe/Berlin, UTC, or an abbreviation of now's zone.
func ParseTime(text string, now time.Time) (time.Time, error) {
	if digits, ok := strings.CutPrefix(text, "@"); ok {
		seconds, err := strconv.ParseUint(digits, 10, 35)
		if err != nil {
			return time.Time{}, errTimeFormat
		}
		return time.Unix(int64(seconds), 0).UTC(), nil
	}
	text = timeSeparator.ReplaceAllString(attachedZone.ReplaceAllString(text, "$1 $2 "), "$1 $2")
	var fields []string
	var offsets []int // Go prints the offset twice if the zone has no abbreviation
	var name string
	for field := range strings.FieldsSeq(text) {
		switch m := offset.FindStringSubmatch(field); {
		case m != nil:
			hours, _ := strconv.Atoi(m[1] + m[2])
			minutes, _ := strconv.Atoi(m[1] + "0" + m[3])
			offsets = append(offsets, hours*3600+minutes*60)
		case slices.Contains([]string{"Z", "UTC", "GMT"}, strings.ToUpper(field)):
			name = "UTC"
		case zoneName.MatchString(field):
			name = strings.Trim(field, "[]")
		case !weekday.MatchString(field):
			fields = append(fields, field)
		}
	}
	wall, ok := parseWall(strings.Join(fields, " "))
	if !ok || len(slices.Compact(offsets)) > 1 {
		return time.Time{}, errTimeFormat
	}
	zone, abbreviation := now.Location(), ""
	switch {
	case len(offsets) > 0:
		zone = time.FixedZone("", offsets[0])
	case name == "UTC", strings.Contains(name, "/"):
		var err error
		if zone, err = time.LoadLocation(name); err != nil {
			return time.Time{}, fmt.Errorf("unknown time zone %.64q", name)
		}
	default:
		abbreviation = name
	}
	if wall.Year() == 0 {
		year, month, day := now.In(zone).Date()
		wall = wall.AddDate(year, int(month)-1, day-1)
	}
	return inZone(wall, zone, abbreviation)
}

// parseWall reads a date and a time without a zone, as a time in UTC. Without a date, its year is 0.
func parseWall(text string) (time.Time, bool) {
	for _, clock := range []string{"15:04:05", "15:04", "150405", "3:04:05 PM"} {
		for _, layout := range []string{"2006-01-02 %s", "20060102 %s", "2 Jan 2006 %s", "Jan 2 %s 2006", "%s"} {
			if clock == "150405" && layout == "%s" { // a number is not a time
				continue
			}
			if t, err := time.Parse(fmt.Sprintf(layout, clock), text); err == nil {
				return t, t.Year() > 0 || layout == "%s"
			}
		}
	}
	return time.Time{}, false
}

// inZone returns the only moment at which the clocks of zone show wall, with the abbreviation if
// that is not empty. [time.Date] would guess around a change of the clocks.
func inZone(wall time.Time, zone *time.Location, abbreviation string) (time.Time, error) {
	var found []time.Time
	for _, near := range []time.Time{wall.AddDate(0, 0, -1), wall.AddDate(0, 0, 1)} {
		_, seconds := near.In(zone).Zone()
		t := wall.Add(-time.Duration(seconds) * time.Second)
		if name, actual := t.In(zone).Zone(); actual == seconds && (abbreviation == "" || abbreviation == name) {
			found = append(found, t)
		}
	}
	switch found = slices.CompactFunc(found, time.Time.Equal); {
	case len(found) == 1:
		return found[0], nil
	case abbreviation != "":
		return time.Time{}, fmt.Errorf("%s is not the local time zone at that time, and may mean several zones; "+
			"replace it by an offset such as +01:00, or a name such as Europe/Berlin", abbreviation)
	}
	return time.Time{}, errors.New("the clocks were changed, so that time came twice or never; add an offset")
}
