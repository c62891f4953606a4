package cron

import (
	"cmp"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/simba-go/simba/cmd/internal/crontab"
	"github.com/simba-go/simba/internal/schedule/localzone"
)

// UseMachineZone makes the lines without CRON_TZ follow this machine's time zone, which is looked
// up once, when a line first needs it.
func (f *File) UseMachineZone() { f.Zone = sync.OnceValues(f.machineZone) }

func (f *File) machineZone() (string, error) {
	const remedy = "set --tz, or CRON_TZ in the file"
	name, warning, err := localzone.Name()
	if err != nil {
		return "", fmt.Errorf("%w; %s", err, remedy)
	}
	if warning != "" {
		f.zoneWarning = warning + "; " + remedy
	}
	return name, nil
}

// checkZone adds any warning about the machine's zone to the first line that follows it.
func (t *Table) checkZone() {
	for _, j := range t.Jobs {
		if !j.AtStart() && j.Variables["CRON_TZ"] == "" && t.file.zoneWarning != "" {
			t.Warn(j.Line, "%s", t.file.zoneWarning)
			return
		}
	}
}

var (
	// dateCall matches date(1) at the start of a command, or of an inner script. Its group has the arguments.
	dateCall = regexp.MustCompile("(?:^|[;&|(`{]|sh(?: -\\w+)+ ['\"]|\\b(?:then|do|else|exec) )\\s*(?:(?:/usr)?/bin/)?" +
		"date((?:\\s[^;&|)`]*)?)(?:$|[;&|)`'\"])")
	// needsNoZone matches the arguments with which date prints the same in each zone.
	needsNoZone = regexp.MustCompile(`\s(?:-R?u|--utc|--universal)|^\s+['"]?\+%s(?:\.?%\d?N)?['"]?(?:\s|$)`)
	setsZone    = regexp.MustCompile(`\bTZ=`)
)

// checkDates warns once for each zone whose lines call date in a different zone. A TZ in the file
// or in the command is the user's choice.
func (t *Table) checkDates() {
	checked := map[string]bool{}
	for _, j := range t.Jobs {
		if _, hasZone := j.Variables["TZ"]; hasZone || j.AtStart() || checked[j.Zone] || !readsLocalDate(j) {
			continue
		}
		checked[j.Zone] = true
		times, err := time.LoadLocation(j.Zone)
		if own := t.file.zoneOfJobs(); err == nil && own != nil && !localzone.SameClock(times, own, time.Now()) {
			t.Warn(j.Line, "the times are in %s, but date in the job uses a different zone; "+
				"write CRON_TZ=%[1]s and TZ=%[1]s above the line", j.Zone)
		}
	}
}

func readsLocalDate(j *crontab.Job) bool {
	isLocal := func(call []string) bool { return !needsNoZone.MatchString(call[1]) }
	return slices.ContainsFunc(dateCall.FindAllStringSubmatch(j.Command, -1), isLocal) &&
		!setsZone.MatchString(j.Command) && !readsScript(j)
}

// zoneOfJobs returns the zone of a job for which the file sets no TZ, or nil if that is unknown.
func (f *File) zoneOfJobs() *time.Location {
	if tz, ok := os.LookupEnv("TZ"); ok {
		zone, _ := time.LoadLocation(strings.TrimPrefix(tz, ":")) // it may be a path or a rule
		return zone
	}
	data, err := os.ReadFile(cmp.Or(f.zoneFile, "/etc/localtime"))
	if err != nil {
		return time.UTC
	}
	zone, _ := time.LoadLocationFromTZData("", data)
	return zone
}
