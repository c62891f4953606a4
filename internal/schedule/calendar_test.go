package schedule

import (
	"errors"
	"math"
	"slices"
	"strings"
	"testing"
	"time"
)

func mustCalendar(t interface{ Fatal(...any) }, line, zone string) *calendar {
	c, problems := newCalendar(Cron(line, zone))
	if len(problems) > 0 {
		t.Fatal(problems[0])
	}
	return c
}

// ticksBetween returns the ticks after from and up to to, in local time with the offset from UTC.
func ticksBetween(c *calendar, from, to time.Time) []string {
	var got []string
	at := Moment(from.UnixNano())
	for {
		tick, ok := c.next(at)
		if !ok || tick > Moment(to.UnixNano()) {
			return got
		}
		got = append(got, time.Unix(0, int64(tick)).In(c.zone).Format("2006-01-02 15:04 -0700"))
		at = tick
	}
}

// TestCalendar tests days on which a zone changes its offset, and rare dates.
func TestCalendar(t *testing.T) {
	for _, tt := range []struct {
		name, line, zone string
		from, to         string // in local time
		want             []string
	}{
		{"every day", "0 3 * * *", "Europe/Berlin", "2026-06-01 03:00", "2026-06-03 12:00",
			[]string{"2026-06-02 03:00 +0200", "2026-06-03 03:00 +0200"}},
		{"in the skipped hour", "30 2 * * *", "Europe/Berlin", "2026-03-28 00:00", "2026-03-30 12:00",
			[]string{"2026-03-28 02:30 +0100", "2026-03-29 03:00 +0200", "2026-03-30 02:30 +0200"}},
		{"several times in the skipped hour", "*/15 2 * * *", "Europe/Berlin", "2026-03-29 00:00", "2026-03-30 02:10",
			[]string{"2026-03-29 03:00 +0200", "2026-03-30 02:00 +0200"}},
		{"in the skipped hour and at its end", "0 2,3 * * *", "Europe/Berlin", "2026-03-29 00:00", "2026-03-29 12:00",
			[]string{"2026-03-29 03:00 +0200"}},
		{"in the repeated hour", "30 2 * * *", "Europe/Berlin", "2026-10-24 12:00", "2026-10-26 12:00",
			[]string{"2026-10-25 02:30 +0200", "2026-10-26 02:30 +0100"}},
		{"at the end of the repeated hour", "0 3 * * *", "Europe/Berlin", "2026-10-25 00:00", "2026-10-25 12:00",
			[]string{"2026-10-25 03:00 +0100"}},
		{"at the start of the repeated hour", "0 2 * * *", "Europe/Berlin", "2026-10-25 00:00", "2026-10-25 12:00",
			[]string{"2026-10-25 02:00 +0200"}},
		{"hourly, repeated hour", "30 * * * *", "Europe/Berlin", "2026-10-25 01:00", "2026-10-25 04:00",
			[]string{"2026-10-25 01:30 +0200", "2026-10-25 02:30 +0200", "2026-10-25 02:30 +0100", "2026-10-25 03:30 +0100"}},
		{"hourly, skipped hour", "30 * * * *", "Europe/Berlin", "2026-03-29 01:00", "2026-03-29 04:00",
			[]string{"2026-03-29 01:30 +0100", "2026-03-29 03:30 +0200"}},
		{"every other hour", "0 */2 * * *", "Europe/Berlin", "2026-03-29 00:30", "2026-03-29 06:30",
			[]string{"2026-03-29 03:00 +0200", "2026-03-29 04:00 +0200", "2026-03-29 06:00 +0200"}},

		{"New York, skipped", "30 2 * * *", "America/New_York", "2026-03-08 00:00", "2026-03-09 12:00",
			[]string{"2026-03-08 03:00 -0400", "2026-03-09 02:30 -0400"}},
		{"New York, repeated", "30 1 * * *", "America/New_York", "2026-11-01 00:00", "2026-11-02 12:00",
			[]string{"2026-11-01 01:30 -0400", "2026-11-02 01:30 -0500"}},
		{"New York, weekly", "30 1 * * 7", "America/New_York", "2026-10-26 00:00", "2026-11-09 00:00",
			[]string{"2026-11-01 01:30 -0400", "2026-11-08 01:30 -0500"}},

		// The clock skips 02:00 to 02:30 on 4 October, and repeats 01:30 to 02:00 on 5 April.
		{"Lord Howe, skipped", "15 2 * * *", "Australia/Lord_Howe", "2026-10-04 00:00", "2026-10-05 12:00",
			[]string{"2026-10-04 02:30 +1100", "2026-10-05 02:15 +1100"}},
		{"Lord Howe, after the skipped time", "45 2 * * *", "Australia/Lord_Howe", "2026-10-04 00:00", "2026-10-04 12:00",
			[]string{"2026-10-04 02:45 +1100"}},
		{"Lord Howe, repeated", "45 1 * * *", "Australia/Lord_Howe", "2026-04-05 00:00", "2026-04-06 12:00",
			[]string{"2026-04-05 01:45 +1100", "2026-04-06 01:45 +1030"}},
		{"Lord Howe, before the repeated time", "15 1 * * *", "Australia/Lord_Howe", "2026-04-05 00:00", "2026-04-05 12:00",
			[]string{"2026-04-05 01:15 +1100"}},
		{"Lord Howe, every half hour", "*/30 * * * *", "Australia/Lord_Howe", "2026-04-05 01:00", "2026-04-05 02:10",
			[]string{"2026-04-05 01:30 +1100", "2026-04-05 01:30 +1030", "2026-04-05 02:00 +1030"}},

		// Samoa had no 30 December 2011.
		{"a skipped day", "0 12 * * *", "Pacific/Apia", "2011-12-29 00:00", "2012-01-01 00:00",
			[]string{"2011-12-29 12:00 -1000", "2011-12-31 00:00 +1400", "2011-12-31 12:00 +1400"}},

		{"29 February", "0 0 29 2 *", "UTC", "2026-01-01 00:00", "2033-01-01 00:00",
			[]string{"2028-02-29 00:00 +0000", "2032-02-29 00:00 +0000"}},
		{"29 February, and no leap year in 2100", "0 0 29 2 *", "UTC", "2096-03-01 00:00", "2105-01-01 00:00",
			[]string{"2104-02-29 00:00 +0000"}},
		{"the 31st", "0 0 31 * *", "UTC", "2026-01-31 00:00", "2026-06-01 00:00",
			[]string{"2026-03-31 00:00 +0000", "2026-05-31 00:00 +0000"}},
		{"day of month or day of week", "0 0 13 * FRI", "UTC", "2026-02-01 00:00", "2026-02-21 00:00",
			[]string{"2026-02-06 00:00 +0000", "2026-02-13 00:00 +0000", "2026-02-20 00:00 +0000"}},
		{"Sunday is 0", "0 0 * * 0", "UTC", "2026-02-01 00:00", "2026-02-08 00:00", []string{"2026-02-08 00:00 +0000"}},
		{"Sunday is 7", "0 0 * * 7", "UTC", "2026-02-01 00:00", "2026-02-08 00:00", []string{"2026-02-08 00:00 +0000"}},
		{"@daily", "@daily", "Europe/Berlin", "2026-02-01 00:00", "2026-02-02 10:00", []string{"2026-02-02 00:00 +0100"}},
		{"@yearly", "@yearly", "Europe/Berlin", "2026-02-01 00:00", "2027-02-02 10:00", []string{"2027-01-01 00:00 +0100"}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			c := mustCalendar(t, tt.line, tt.zone)
			at := func(s string) time.Time {
				at, err := time.ParseInLocation("2006-01-02 15:04", s, c.zone)
				if err != nil {
					t.Fatal(err)
				}
				return at
			}
			if got := ticksBetween(c, at(tt.from), at(tt.to)); !slices.Equal(got, tt.want) {
				t.Errorf("got  %q\nwant %q", got, tt.want)
			}
		})
	}
}

// TestPlanErrors: NewPlan returns one error for each invalid field.
func TestPlanErrors(t *testing.T) {
	for _, tt := range []struct {
		name          string
		when          When
		delay, jitter time.Duration
		durable       bool
		want          []string // the field and a part of each problem
	}{
		{"nothing", When{}, 0, 0, false, []string{"time: missing"}},
		{"an interval of zero", Every(0), 0, 0, false, []string{"interval: invalid value 0s"}},
		{"a negative interval", Rate(-time.Second), 0, 0, false, []string{"interval: invalid value -1s"}},
		{"a negative delay and jitter", Every(minInterval), -1, -2, false, []string{"initial delay: invalid value -1ns", "jitter: invalid value -2ns"}},
		{"a jitter as long as the interval", Rate(time.Second), 0, time.Second, false, []string{"jitter: invalid value 1s: want less than the interval of 1s"}},
		{"an empty line and zone", Cron("", ""), 0, 0, false, []string{"cron line: empty", "time zone: missing"}},
		{"spaces", Cron("  ", "UTC"), 0, 0, false, []string{"cron line: empty"}},
		{"four fields", Cron("0 3 * *", "UTC"), 0, 0, false, []string{`cron line: "0 3 * *" has 4 instead of 5 fields`}},
		{"seconds", Cron("0 0 3 * * *", "UTC"), 0, 0, false, []string{`cron line: "0 0 3 * * *" has 6 instead of 5 fields`}},
		{"a minute out of range", Cron("61 3 * * *", "UTC"), 0, 0, false, []string{`cron line: "61 3 * * *"`}},
		{"not a number", Cron("x 3 * * *", "UTC"), 0, 0, false, []string{`cron line: "x 3 * * *"`}},
		{"an unknown word", Cron("@sometimes", "UTC"), 0, 0, false, []string{`cron line: "@sometimes"`}},
		{"the reason of the parser", Cron("x 3 * * *", "UTC"), 0, 0, false, []string{`cron line: "x 3 * * *": `}},
		{"a step of zero", Cron("*/0 * * * *", "UTC"), 0, 0, false, []string{`cron line: "*/0 * * * *"`}},
		{"a comma too many", Cron("0,,3 * * * *", "UTC"), 0, 0, false, []string{`has an extra comma in "0,,3"`}},
		{"an unknown zone in the line", Cron("CRON_TZ=Mars 0 3 * * *", "UTC"), 0, 0, false, []string{`time zone: unknown time zone "Mars"`}},
		{"an interval without a unit", Cron("@every 30", "UTC"), 0, 0, false, []string{"want an interval from 100µs"}},
		{"a rate without a unit", Rate(30), 0, 0, false, []string{"interval: invalid value 30ns: want at least 100µs"}},
		{"a pause without a unit", Every(1), 0, 0, false, []string{"interval: invalid value 1ns: want at least 100µs"}},
		{"L as the hour", Cron("0 L * * *", "UTC"), 0, 0, false, []string{"L and W belong in the day of month"}},
		{"W without a day", Cron("0 0 W * *", "UTC"), 0, 0, false, []string{"1W to 31W"}},
		{"W with a range", Cron("0 0 1-5W * *", "UTC"), 0, 0, false, []string{"1W to 31W"}},
		{"before the month", Cron("0 0 L-31 * *", "UTC"), 0, 0, false, []string{"L-1 to L-30"}},
		{"before February", Cron("0 0 L-29 2 *", "UTC"), 0, 0, false, []string{"never runs"}},
		{"L without a weekday", Cron("0 0 * * L", "UTC"), 0, 0, false, []string{"FRIL"}},
		{"the sixth Friday", Cron("0 0 * * 5#6", "UTC"), 0, 0, false, []string{"#1 to #5"}},
		{"a hashed minute", Cron("H(0-29) * * * *", "UTC"), 0, 0, false, []string{"H and ~ are not supported"}},
		{"at boot", Cron("@reboot", "UTC"), 0, 0, false, []string{"use Run or Once"}},
		{"30 February", Cron("0 0 30 2 *", "UTC"), 0, 0, false, []string{`cron line: "0 0 30 2 *" never runs`}},
		{"31 April", Cron("0 0 31 4,6,9,11 *", "UTC"), 0, 0, false, []string{"never runs"}},
		{"an unknown zone", Cron("0 3 * * *", "Europe/Bärlin"), 0, 0, false, []string{`time zone: unknown time zone "Europe/Bärlin"`}},
		{"a durable Every", Every(minInterval), 0, 0, true, []string{"durability: Every cannot be durable"}},
		{"the zone of the machine", Cron("0 3 * * *", "Local"), 0, 0, false, []string{`time zone: "Local" depends on the machine`}},
		{"the zone of the machine, other name", Cron("0 3 * * *", "localtime"), 0, 0, false, []string{`time zone: "localtime" depends on the machine`}},
		{"a range from an asterisk", Cron("*-5 3 * * *", "UTC"), 0, 0, false, []string{`cron line: "*-5 3 * * *" has a range from an asterisk in "*-5"`}},
		{"another, in a list", Cron("0 3 * * 1,?-5/2", "UTC"), 0, 0, false, []string{`has a range from an asterisk in "1,?-5/2"`}},
		{"a delay and jitter of centuries", Cron("0 3 * * *", "UTC"), math.MaxInt64, math.MaxInt64, false,
			[]string{"initial delay: invalid value 2562047h47m16.854775807s: want at most 876000h", "jitter: invalid value 2562047h47m16.854775807s: want at most 876000h"}},
		{"a path", Cron("0 3 * * *", "../etc/passwd"), 0, 0, false, []string{`time zone: unknown time zone "../etc/passwd"`}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			_, err := NewPlan("report", tt.when, Options{Delay: tt.delay, Jitter: tt.jitter, Durable: tt.durable})
			if err == nil {
				t.Fatal("NewPlan returned no error")
			}
			got := strings.Split(err.Error(), "\n")
			if len(got) != len(tt.want) {
				t.Fatalf("got error %v, want %d problems", err, len(tt.want))
			}
			for i, want := range tt.want {
				field, problem, ok := strings.Cut(want, ": ")
				if !ok {
					field, problem = "cron line", want
				}
				if !strings.Contains(got[i], "the "+field+` of schedule "report": `) || !strings.Contains(got[i], problem) {
					t.Errorf("got error %q, want %q", got[i], want)
				}
			}
			var e *Error
			if !errors.As(err, &e) || e.Name != "report" || e.Problem == "" {
				t.Errorf("got an error of type %T, want *Error", err)
			}
		})
	}
}

// TestNextTicks tests readings of the wall clock before and after it was set.
func TestNextTicks(t *testing.T) {
	plan := func(delay time.Duration) *Plan {
		p, err := NewPlan("report", Cron("0 * * * *", "UTC"), Options{Delay: delay})
		if err != nil {
			t.Fatal(err)
		}
		return p
	}
	at := func(h, m int) Moment {
		return Moment(time.Date(2026, 5, 1, h, m, 0, 0, time.UTC).UnixNano())
	}
	for _, tt := range []struct {
		name       string
		delay      time.Duration
		now, after Moment
		fresh      bool
		tick       Moment
		missed     int
	}{
		{"the first", 0, at(10, 30), 0, true, at(11, 0), 0},
		{"the first, at a tick", 0, at(10, 0), 0, true, at(10, 0), 0},
		{"the first, with a delay", 45 * time.Minute, at(10, 30), 0, true, at(12, 0), 0},
		{"the next", 0, at(10, 30), at(10, 0), false, at(11, 0), 0},
		{"due", 0, at(11, 0), at(10, 0), false, at(11, 0), 0},
		{"set ahead", 0, at(15, 30), at(10, 0), false, at(11, 0), 4},
		{"set ahead to a tick", 0, at(15, 0), at(10, 0), false, at(11, 0), 4},
		{"set back a little", 0, at(9, 30), at(12, 0), false, at(13, 0), 0},
		{"set back by more than the limit", 0, at(5, 30), at(12, 0), false, at(6, 0), 0},
		{"more missed ticks than are counted", 0, at(10, 30) + 2*maxMissed*Moment(time.Hour), at(10, 0), false, at(11, 0), maxMissed},
		{"a delay longer than the limit", 5 * time.Hour, at(5, 30), at(10, 30), false, at(11, 0), 0},
	} {
		t.Run(tt.name, func(t *testing.T) {
			got := plan(tt.delay).nextTicks(tt.now, tt.after, tt.fresh)
			if got.noTick || got.tick != tt.tick || got.missed != tt.missed {
				t.Errorf("got %+v, want the tick %d and %d missed", got, tt.tick, tt.missed)
			}
			if next := plan(tt.delay).nextTicks(tt.now, got.last, false); next.tick <= tt.now {
				t.Errorf("after a run for the tick %d, the tick %d is due at once", got.last, next.tick)
			}
		})
	}
}

// TestPlanLimits: the limits themselves are valid, and only the valid interval of a rate limits the jitter.
func TestPlanLimits(t *testing.T) {
	for _, tt := range []struct {
		when    When
		options Options
		invalid Field // the only invalid field, if there is one
	}{
		{Every(minInterval), Options{Delay: maxDelay, Jitter: maxDelay}, ""},
		{Every(minInterval), Options{Delay: maxDelay + 1}, FieldDelay},
		{Every(minInterval), Options{Jitter: maxDelay + 1}, FieldJitter},
		{Rate(time.Second), Options{Delay: time.Hour, Jitter: time.Second - 1}, ""},
		{Rate(minInterval), Options{Durable: true, Attempts: maxAttempts, Backoff: maxDelay, RunTimeout: minInterval, StartWithin: maxDelay}, ""},
		{Rate(time.Hour), Options{Durable: true, Backoff: time.Second}, FieldAttempts},
		{Rate(time.Hour), Options{Durable: true, Attempts: 3, Backoff: 30}, FieldBackoff},
		{Rate(time.Hour), Options{Attempts: 3, Backoff: time.Second}, FieldDurable},
		{Rate(time.Hour), Options{RunTimeout: 30}, FieldRunTimeout},
		{Rate(time.Hour), Options{StartWithin: -1}, FieldStartWithin},
		{Every(time.Hour), Options{StartWithin: time.Hour}, FieldStartWithin},
		{Rate(0), Options{Jitter: time.Second}, FieldInterval},
	} {
		_, err := NewPlan("report", tt.when, tt.options)
		var got Field
		if e, ok := err.(*Error); ok {
			got = e.Field
		}
		if got != tt.invalid || (err == nil) != (got == "") {
			t.Errorf("%v with %+v: got error %v, want the invalid field %q", tt.when, tt.options, err, tt.invalid)
		}
	}
}

// TestAheadLimit: a last tick in the future counts exactly up to the limit of the plan. The initial delay of a
// durable plan does not move that limit.
func TestAheadLimit(t *testing.T) {
	last := Moment(time.Date(2026, 5, 1, 12, 0, 0, 0, time.UTC).UnixNano())
	for when, limit := range map[When]time.Duration{
		Rate(time.Second):         time.Minute,
		Rate(59 * time.Minute):    177 * time.Minute,
		Rate(61 * time.Minute):    3 * time.Hour,
		Rate(math.MaxInt64):       3 * time.Hour,
		Cron("* * * * *", "UTC"):  3 * time.Minute,
		Cron("* 12 * * *", "UTC"): 3 * time.Hour,
	} {
		p, err := NewPlan("report", when, Options{Delay: time.Hour, Durable: true})
		if err != nil {
			t.Fatal(err)
		}
		for _, ahead := range []time.Duration{0, limit, limit + 1} {
			if got := p.nextTicks(last-Moment(ahead), last, false); got.ahead != ahead || got.ignored != (ahead > limit) {
				t.Errorf("%v, ahead by %v: got %+v, want a limit of %v", when, ahead, got, limit)
			}
		}
	}
}

// TestMissedTicksOfRate: a rate counts all missed ticks and keeps its phase, however many they are.
func TestMissedTicksOfRate(t *testing.T) {
	p := &Plan{when: Rate(10)}
	if got := p.nextTicks(20*maxMissed+15, 0, false); got.missed != 2*maxMissed || got.last != 20*maxMissed+10 {
		t.Errorf("got %+v, want %d missed ticks, the last one 5ns ago", got, 2*maxMissed)
	}
}

// TestSearchFromRepeatedHour: a search that begins in the repeated hour does not find its tick again.
func TestSearchFromRepeatedHour(t *testing.T) {
	from := time.Date(2026, 10, 25, 1, 10, 0, 0, time.UTC)
	if got := ticksBetween(mustCalendar(t, "30 2 * * *", "Europe/Berlin"), from, from.Add(time.Hour)); len(got) > 0 {
		t.Errorf("got %q, want no tick", got)
	}
}

func TestErrorWithoutName(t *testing.T) {
	if _, err := NewPlan("", Every(0), Options{}); err == nil || !strings.Contains(err.Error(), "the interval of the schedule: ") {
		t.Errorf("unexpected error: %v", err)
	}
}
