package cron

import (
	"fmt"
	"sync"

	"github.com/simba-go/simba/internal/localzone"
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
