package api_test

import (
	"testing"
	"time"

	"github.com/simba-go/simba"
)

// The initial delay of an hour is no part of the time for which an entry was missing.
func TestEntryWithADelayReturnsToItsSet(t *testing.T) {
	for name, c := range map[string]struct{ removed, back, handover, cron, want string }{
		"in its first delay":  {"00:05:00", "00:10:00", "", "30 0 * * *", "00:30:00"},
		"after that delay":    {"01:05:00", "01:10:00", "", "30 1 * * *", "01:30:00"},
		"first, new leader":   {"00:05:00", "00:10:00", "01:08:00", "30 0 * * *", "00:30:00"},
		"later, new leader":   {"01:05:00", "01:10:00", "02:08:00", "30 1 * * *", "01:30:00"},
		"just within an hour": {"01:05:00", "02:04:00", "", "30 1 * * *", "01:30:00"},
		"just after an hour":  {"01:05:00", "02:07:00", "", "30 1 * * *", ""},
	} {
		t.Run(name, func(t *testing.T) {
			virtualTime(t, func(t *testing.T, env *testEnv) {
				runs := newSetRuns()
				entry := runs.entry("", "acme", c.cron, 0, simba.InitialDelay(time.Hour))
				p := env.startSet(entry)
				sleepUntil(t, c.removed)
				p.update()
				sleepUntil(t, c.back)
				p.update(entry)
				if c.handover != "" {
					time.Sleep(time.Minute)
					env.startSet(entry)
					sleepUntil(t, c.handover)
					p.close()
				}
				sleepUntil(t, "03:15:00")
				runs.want(t, "acme", c.want)
			})
		})
	}
}
