// Package localzone finds the name of this machine's time zone.
package localzone

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"strings"
	"sync"
	"time"
)

// Name returns the name of this machine's time zone. The warning is empty unless the zone may differ
// from the one that the user expects. The caller adds the remedy.
func Name() (name, warning string, err error) {
	link, _ := os.Readlink("/etc/localtime")
	file, _ := os.ReadFile("/etc/timezone")
	local, now, tz := time.Local, time.Now(), os.Getenv("TZ")
	name, err = zoneNamed(local, now, tz, link, string(file), "UTC")
	if err == nil {
		if isIgnored(tz, local) {
			warning = fmt.Sprintf("cannot load the time zone TZ=%.64q, so jobs follow %s", tz, name)
		}
		return name, warning, nil
	}
	if strings.TrimPrefix(tz, ":") == "Etc/UTC" && local.String() == "Etc/UTC" {
		return "UTC", "jobs follow UTC, as TZ says, but a mount on /etc/localtime has changed the local time", nil
	}
	if name := search(local, now); name != "" {
		return name, "this machine's time zone has no name, so jobs follow " + name + ", which has the same clock", nil
	}
	// A mount of /etc/localtime can replace this file. The jobs must still start, so they follow UTC.
	if mounted, err := time.LoadLocation("Etc/UTC"); err == nil && SameClock(mounted, local, now) {
		return "UTC", "cannot find the name of the zone in /etc/localtime, so jobs follow UTC and not the local time", nil
	}
	return "", "", err
}

// meansUTC matches the values of TZ for which UTC is right, even if they cannot be loaded.
var meansUTC = regexp.MustCompile(`(?i)^:?(/etc/localtime|(.*/)?(UTC|UCT|GMT|Universal|Zulu)[-+0:]*)?$`)

// isIgnored reports whether package time has fallen back to UTC, because it could not load tz.
func isIgnored(tz string, local *time.Location) bool {
	setByProgram := local == time.UTC
	return local.String() == "UTC" && !setByProgram && !meansUTC.MatchString(strings.Trim(tz, `"' `))
}

// searched has the result of search for each *time.Location, because it reads hundreds of files.
var searched sync.Map

// search returns the name of the zone in the tz database that is closest to local, or "".
func search(local *time.Location, now time.Time) string {
	name, ok := searched.Load(local)
	if !ok {
		name, _ = searched.LoadOrStore(local, closestZone(local, now, listedZones()))
	}
	return name.(string)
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
		// Check the name that is returned: a mount on /etc/localtime can replace the file Etc/UTC.
		name = usualName(name)
		if zone, err := time.LoadLocation(name); err == nil && SameClock(zone, local, now) {
			return name, nil
		}
	}
	return "", errors.New("cannot find the name of this machine's time zone")
}

// SameClock reports whether two zones agree on each day of the next year.
func SameClock(a, b *time.Location, now time.Time) bool {
	for day := range 366 {
		if !sameOffset(a, b, now.Add(time.Duration(day)*24*time.Hour)) {
			return false
		}
	}
	return true
}

func sameOffset(a, b *time.Location, t time.Time) bool {
	_, offsetA := t.In(a).Zone()
	_, offsetB := t.In(b).Zone()
	return offsetA == offsetB
}

// usualName lets machines agree that spell UTC differently. A different zone counts as an edit.
func usualName(zone string) string {
	if zone == "Etc/UTC" {
		return "UTC"
	}
	return zone
}
