package schedule

import (
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/slots"
)

// TestProblems compares whole messages, on both sides of each limit.
func TestProblems(t *testing.T) {
	const (
		weekday  = `: want one day with L or with #1 to #5, such as FRIL or FRI#3`
		day      = `: want 1 to 31, L, L-1 to L-30, LW, or 1W to 31W`
		place    = `; L and W belong in the day of month, L and # in the day of week`
		hashed   = `; H and ~ are not supported: choose a value, and spread the runs with jitter`
		interval = `: want an interval from 100µs to 876000h, such as 90m or 1d`
	)
	for line, want := range map[string]string{
		"60 * * * *":       `: invalid minute "60": want 0 to 59`,
		"* * 0 * *":        `: invalid day of month "0": want 1 to 31`,
		"x-5 * * * *":      `: invalid minute "x": want 0 to 59`,
		"5-x * * * *":      `: invalid minute "x": want 0 to 59`,
		"A=B * * * *":      `: invalid minute "A=B": want 0 to 59`,
		"TZ * * * *":       `: invalid minute "TZ": want 0 to 59`,
		"* * * ja *":       `: invalid month "ja": want 1 to 12 or a name such as JAN`,
		"* * * * 8":        `: invalid day of week "8": want 0 to 7 or a name such as SUN`,
		"* * * * 5W":       `: invalid day of week "5W": want 0 to 7 or a name such as SUN` + place,
		"* LW * * *":       `: invalid hour "LW": want 0 to 23` + place,
		"* * 1#2 * *":      `: invalid day of month "1#2": want 1 to 31` + place,
		"0~9 * * * *":      `: invalid minute "0~9": want 0 to 59` + hashed,
		"*/x * * * *":      `: invalid step "x" of the minute: want a number above zero`,
		"* * L-0 * *":      `: invalid day of month "L-0"` + day,
		"* * 32W * *":      `: invalid day of month "32W"` + day,
		"* * 5L * *":       `: invalid day of month "5L"` + day,
		"* * * * 5#0":      `: invalid day of week "5#0"` + weekday,
		"* * * * 8L":       `: invalid day of week "8L"` + weekday,
		"* * * * L5":       `: invalid day of week "L5"` + weekday,
		"* * * * 5L#L":     `: invalid day of week "5L#L"` + weekday,
		"@daily 5":         ": " + cronFormat,
		"@ * * * *":        ": " + cronFormat,
		"5":                " has 1 instead of 5 fields: " + cronFormat,
		"@every 99us":      interval,
		"@every 876000h1s": interval,
		"@every 1h 1m":     interval,
		"@every 100us":     "",
		"@every 876000h":   "",

		"*/99999999999999999999 * * * *":  `: invalid step "99999999999999999999" of the minute: want a number above zero`,
		fmt.Sprintf("%-64s", "@reboot"):   ": a cluster has no boot time: use Run or Once",
		fmt.Sprintf("%-1024s", "@hourly"): "",
		fmt.Sprintf("%-1025s", "@hourly"): "... has 1025 bytes: want at most 1024",
	} {
		_, err := NewPlan("", Cron(line, "UTC"), Options{})
		if text := fmt.Sprintf("simba: the cron line of the schedule: %.64q%s", line, want); (err == nil) != (want == "") || err != nil && err.Error() != text {
			t.Errorf("%.40q has the error %v, want %q", line, err, want)
		}
	}
	for o, want := range map[Options]string{
		{Durable: true, Attempts: 1, Backoff: minInterval, RetryWithin: maxDelay, Drain: maxDelay}: "",
		{Durable: true, Attempts: maxAttempts + 1, Backoff: maxDelay + 1}:                          "number of attempts, back-off",
		{Durable: true, Attempts: 1, RetryWithin: minInterval - 1}:                                 "back-off, latest retry",
		{Durable: true, Retry: true, Backoff: time.Second, RetryWithin: time.Second}:               "number of attempts",
	} {
		var fields []string
		if _, err := NewPlan("", Rate(time.Hour), o); err != nil {
			for line := range strings.Lines(err.Error()) {
				field, _, _ := strings.Cut(strings.TrimPrefix(line, "simba: the "), " of the schedule")
				fields = append(fields, field)
			}
		}
		if got := strings.Join(fields, ", "); got != want {
			t.Errorf("%+v has the invalid fields %q, want %q", o, got, want)
		}
	}
	if _, err := NewPlan("", Cron("0 0 * * *", ""), Options{}); err == nil {
		t.Error("a line without a time zone is accepted")
	}
}

func TestLimitMayHaveAsManyRunsAsASemaphoreHasPermits(t *testing.T) {
	for runs, isValid := range map[int]bool{slots.MaxSlots: true, slots.MaxSlots + 1: false} {
		_, err := NewPlan("job", Rate(time.Hour), Options{Durable: true, Limit: Limit{"vendor", runs}})
		if (err == nil) != isValid {
			t.Errorf("%d runs: got the error %v", runs, err)
		}
	}
}

// Records in stores have these ids. With different ones, an upgrade would look like an edit.
func TestPlanIDsAreStable(t *testing.T) {
	for when, want := range map[When]string{
		Rate(10 * time.Minute):                          "8fecb6d63ec410b4",
		CronWithSeconds("15 0 3 * * *", "UTC"):          "76500ce6e798881a",
		Cron("@every 10m", ""):                          "52ec7facde91ad38",
		Cron("TZ=Asia/Tokyo 0 3 13 * FRI", "UTC"):       "5258c092dea37cee",
		Cron("0 0 L,9W,L-2,L * FRIL,MON#2,SUNL", "UTC"): "ac9207977598def4",
		Cron("0 0 L,L-2,9W * SUN#L,FRI#L,MON#2", "UTC"): "ac9207977598def4",
	} {
		if p, err := NewPlan("", when, Options{}); err != nil || p.id != want || p.When() != when {
			t.Errorf("%v has the plan %+v and the error %v, want the id %s", when, p, err, want)
		}
	}
}

func TestWhenAsText(t *testing.T) {
	const want = `Every(1s) Rate(1m0s) Cron("@daily", "UTC") no time`
	if got := fmt.Sprint(Every(time.Second), Rate(time.Minute), Cron("@daily", "UTC"), When{}); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

// A tick is later than its moment, also at both ends of time.
func TestNextAtTheEndsOfTime(t *testing.T) {
	const hour = Moment(time.Hour)
	for _, when := range []When{Rate(time.Hour), Cron("@every 1h", ""), Cron("0 * * * *", "Europe/Berlin")} {
		p, _ := NewPlan("", when, Options{Durable: true})
		if tick, ok := p.Next(math.MaxInt64 - 1); ok {
			t.Errorf("%v has the tick %d after the end of time", when, tick)
		}
		if tick, _ := p.Next(-hour - 1); tick != -hour && when.kind == cron {
			t.Errorf("%v has the tick %d before 1970, want %d", when, tick, -hour)
		}
		if got := p.nextTicks(100*hour, math.MinInt64, false); got.last <= 99*hour || got.last > 100*hour {
			t.Errorf("%v, after a damaged note: got %+v, want the last tick that is due", when, got)
		}
	}
}

func TestLastOfManyMissedTicks(t *testing.T) {
	p, _ := NewPlan("", Cron("@every 1s", ""), Options{})
	const second = Moment(time.Second)
	for _, passed := range []Moment{maxMissed + 1, maxMissed + 2, 3*maxMissed + 7} {
		for _, late := range []Moment{0, 1, second - 1} {
			if got := p.nextTicks(passed*second+late, 0, false); got.last != passed*second || got.missed != maxMissed {
				t.Errorf("%dns after tick %d: got %+v", late, passed, got)
			}
		}
	}
	if limit := p.aheadLimit(0); limit != minAheadLimit {
		t.Errorf("the last tick may be %v ahead, want a minute", time.Duration(limit))
	}
}

// No note can hold such a checkpoint, so the schedule would wait forever for it to move.
func TestOversizedCheckpointIsNotMoved(t *testing.T) {
	s := &schedule{env: &env{}, machine: actor.NewMachine(Table)}
	s.machine.Apply(nil, Lead)
	for size, want := range map[int]bool{backend.MaxNote: true, backend.MaxNote + 1: false} {
		if got := s.mustMoveCheckpoint(fmt.Sprintf("%-*s", size, "checkpoint ")); got != want {
			t.Errorf("%d bytes: got %t, want %t", size, got, want)
		}
	}
}

func TestValidRecords(t *testing.T) {
	for fields, want := range map[string]bool{
		`"plan":"0123456789abcdef"`: true, `"plan":"0123456789abcdefg"`: false,
		`"attempt":1000000`: true, `"attempt":1000001`: false, `"attempt":-1,"handovers":-1`: false,
		`"attempt":1,"handovers":1`: true, `"attempt":1,"handovers":2`: false, `"handovers":-1`: false,
		`"attempt":1,"running":true,"retry":1`: true, `"running":true`: false, `"retry":1`: false,
		`"skipped":-1`: false, `"next":-1`: false, `"failure":-1`: false, `"tick":"x"`: false,
	} {
		if r, ok := parseRecord("{" + fields + "}"); ok != want || !ok && r != (Record{}) {
			t.Errorf("%s: got %+v and %t, want %t", fields, r, ok, want)
		}
	}
	full := Record{Error: strings.Repeat("x", backend.MaxNote-len(Record{}.text()))}
	if r, _ := parseRecord(full.text()); r != full {
		t.Errorf("an error that fits was shortened to %d bytes", len(r.Error))
	}
}
