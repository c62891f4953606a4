package api_test

import (
	"testing"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/internal/testkit/testtier"
)

// The initial delay of an hour is no part of the time for which an entry was missing.
func TestEntryWithADelayReturnsToItsSet(t *testing.T) {
	testtier.NoRace(t)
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

func TestEntryThatWasSwitchedOffMakesUpForNoTick(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		runs := newSetRuns()
		entry := func(name, cron string) simba.ScheduleEntry { return runs.entry("", name, cron, 0, simba.Reliable()) }
		both := []simba.ScheduleEntry{entry("off", "1,3,5 * * * *"), entry("missing", "1,3,5 * * * *")}
		p := env.startSet(both...)
		sleepUntil(t, "00:02:00")
		p.update(entry("off", "@never"))
		sleepUntil(t, "00:04:00")
		p.update(both...)
		sleepUntil(t, "00:06:00")
		runs.want(t, "off", "00:01:00 00:05:00")
		runs.want(t, "missing", "00:01:00 00:03:00 00:05:00")
	})
}

func TestWaitingRetryOutlastsASwitchAndAnAbsence(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		var offJob, missingJob flakyJob
		when, reliable := simba.Cron("1 * * * *", "UTC"), []simba.ScheduleOption{simba.Reliable()}
		off := simba.ScheduleEntry{Name: "off", When: when, Options: reliable, Func: offJob.run}
		missing := simba.ScheduleEntry{Name: "missing", When: when, Options: reliable, Func: missingJob.run}
		p := env.startSet(off, missing)
		sleepUntil(t, "00:01:05")
		off.When = simba.Cron("@never", "UTC")
		p.update(off)
		sleepUntil(t, "00:04:00")
		p.update(off, missing)
		sleepUntil(t, "00:05:00")
		offJob.wantRecovery(t, time.Hour, 10*time.Second, 11*time.Second)
		missingJob.wantRecovery(t, time.Hour, 179*time.Second, 181*time.Second)
	})
}
