package localzone

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// databases are the folders in which package time looks for zones.
var databases = []string{"/usr/share/zoneinfo", "/usr/share/lib/zoneinfo", "/usr/lib/locale/TZ", "/etc/zoneinfo"}

// listedZones returns the names of the zones in a fixed order, the main ones first. It reads the
// tables of the database, because the folders also have aliases. Those differ between images, and
// some are links to the file that a mount has replaced.
func listedZones() []string {
	var names []string
	for _, table := range []string{"zone1970.tab", "zone.tab"} {
		start := len(names)
		for _, folder := range databases {
			text, _ := os.ReadFile(filepath.Join(folder, table)) // most of the folders do not exist
			for line := range strings.Lines(string(text)) {
				if columns := strings.Fields(line); len(columns) > 2 && line[0] != '#' && !slices.Contains(names, columns[2]) {
					names = append(names, columns[2])
				}
			}
		}
		slices.Sort(names[start:])
	}
	for hours := -14; hours <= 12; hours++ {
		names = append(names, fmt.Sprintf("Etc/GMT%+d", hours))
	}
	return names
}

// closestZone returns the zone that agrees with local in the next year, and furthest into the past,
// or "". Of equal zones, it returns the first. It compares clocks and not bytes, so that hosts get
// the same name even if their files have different formats.
func closestZone(local *time.Location, now time.Time, names []string) string {
	best, bestSince := "", now
	for _, name := range names {
		zone, err := time.LoadLocation(name)
		if err != nil || !SameClock(zone, local, now) {
			continue
		}
		if since := lastDifference(zone, local, now); since.Before(bestSince) {
			best, bestSince = name, since
		}
	}
	return best
}

// lastDifference returns the last time up to t at which two zones differ, or the zero time.
func lastDifference(a, b *time.Location, t time.Time) time.Time {
	for sameOffset(a, b, t) {
		start, _ := t.In(a).ZoneBounds()
		if other, _ := t.In(b).ZoneBounds(); other.After(start) {
			start = other
		}
		if !start.After(time.Time{}) || start.After(t) {
			return time.Time{}
		}
		t = start.Add(-time.Second)
	}
	return t
}
