// Package localzone finds the name of this machine's time zone.
package localzone

import (
	"errors"
	"os"
	"strings"
	"time"
)

// Name returns the name of this machine's time zone.
func Name() (string, error) {
	link, _ := os.Readlink("/etc/localtime")
	file, _ := os.ReadFile("/etc/timezone")
	return zoneNamed(time.Local, time.Now(), os.Getenv("TZ"), link, string(file), "UTC")
}

// zoneNamed returns the first candidate, a name or a path, whose clock agrees with local. A
// container with the /etc/localtime of its host keeps the names of its image, which are wrong.
func zoneNamed(local *time.Location, now time.Time, candidates ...string) (string, error) {
	for _, name := range candidates {
		name = strings.TrimPrefix(strings.TrimSpace(name), ":")
		if _, below, ok := strings.Cut(name, "zoneinfo/"); ok {
			name = strings.TrimPrefix(below, "posix/")
		}
		if name == "" || name == "Local" || name == "localtime" {
			continue
		}
		if zone, err := time.LoadLocation(name); err == nil && sameClock(zone, local, now) {
			return usualName(name), nil
		}
	}
	return "", errors.New("cannot find the name of this machine's time zone")
}

// sameClock reports whether two zones agree on each day of the next year.
func sameClock(a, b *time.Location, now time.Time) bool {
	for day := range 366 {
		t := now.Add(time.Duration(day) * 24 * time.Hour)
		_, offsetA := t.In(a).Zone()
		_, offsetB := t.In(b).Zone()
		if offsetA != offsetB {
			return false
		}
	}
	return true
}

// usualName lets machines agree that spell UTC differently. A different zone counts as an edit.
func usualName(zone string) string {
	if zone == "Etc/UTC" {
		return "UTC"
	}
	return zone
}
