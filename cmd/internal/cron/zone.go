package cron

import (
	"fmt"

	"github.com/simba-go/simba/internal/localzone"
)

// MachineZone returns the name of this machine's time zone.
func MachineZone() (string, error) {
	name, err := localzone.Name()
	if err != nil {
		return "", fmt.Errorf("%w; set --tz, or CRON_TZ in the file", err)
	}
	return name, nil
}
