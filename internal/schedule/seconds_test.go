package schedule_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/internal/schedule"
	"github.com/simba-go/simba/schedule/jobs"
)

func TestNextTimes(t *testing.T) {
	for _, tt := range []struct {
		when        simba.When
		after, want string
	}{
		{simba.CronWithSeconds("*/20 * * * * *", "UTC"), "2027-01-01T00:00:20Z", "00:00:40Z 00:01:00Z 00:01:20Z"},
		{simba.CronWithSeconds("58-1 0 3 * * ?", "UTC"), "2027-01-01T03:00:00.5Z", "03:00:01Z 03:00:58Z 03:00:59Z"},
		{simba.CronWithSeconds("TZ=Asia/Tokyo @daily", ""), "2027-01-01T00:00:00Z", "00:00:00+09:00 00:00:00+09:00 00:00:00+09:00"},
		// The clock jumps over the time, and then repeats it.
		{simba.CronWithSeconds("10,20 30 2 * * *", "Europe/Berlin"), "2027-03-28T00:00:00Z", "03:00:00+02:00 02:30:10+02:00 02:30:20+02:00"},
		{simba.CronWithSeconds("58,59 59 2 * * *", "Europe/Berlin"), "2027-10-31T00:00:00Z", "02:59:58+02:00 02:59:59+02:00 02:59:58+01:00"},
		{simba.Cron("@never", ""), "2027-01-01T00:00:00Z", ""},
		{simba.Every(time.Hour), "2027-01-01T00:00:07Z", "01:00:07Z 02:00:07Z 03:00:07Z"},
	} {
		var got []string
		for _, tick := range must(tt.when.NextTimes(must(time.Parse(time.RFC3339, tt.after)), 3)) {
			got = append(got, tick.Format("15:04:05Z07:00"))
		}
		if strings.Join(got, " ") != tt.want {
			t.Errorf("%v: got %s, want %s", tt.when, got, tt.want)
		}
	}
}

func TestErrorsOfNextTimes(t *testing.T) {
	for _, tt := range []struct {
		when  simba.When
		after time.Time
		n     int
		want  string
	}{
		{simba.Cron("0 0 3 * * *", "UTC"), at(0), 1, "simba.CronWithSeconds"},
		{simba.CronWithSeconds("0 3 * * *", "UTC"), at(0), 1, "use simba.Cron"},
		{simba.CronWithSeconds("0 0 3 * * * 2027", "UTC"), at(0), 1, "has 7 instead of 6 fields"},
		{simba.CronWithSeconds("60 0 3 * * *", "UTC"), at(0), 1, `invalid second "60": want 0 to 59`},
		{simba.CronWithSeconds("0 0 3 30 2 *", "UTC"), at(0), 1, "never runs"},
		{simba.CronWithSeconds("0 0 3 * * *", "Local"), at(0), 1, "simba.LocalZone"},
		{simba.When{}, at(0), 1, "missing"},
		{nightly, at(0), -1, "invalid number"},
		{nightly, at(0), 10_001, "invalid number"},
		{nightly, time.Time{}, 1, "invalid time"},
	} {
		if _, err := tt.when.NextTimes(tt.after, tt.n); !strings.Contains(fmt.Sprint(err), tt.want) {
			t.Errorf("%v: got %v, want %q", tt.when, err, tt.want)
		}
	}
}

func TestWarningsOfMisleadingDays(t *testing.T) {
	warnings := func(when schedule.When) string {
		return strings.Join(must(schedule.NewPlan("", when, schedule.Options{})).Warnings(), "\n")
	}
	for day := range strings.FieldsSeq("SUN MON TUE WED THU FRI SAT 4") {
		if got := warnings(schedule.Cron("0 8 * * "+day+"/2", "UTC")); !strings.Contains(got, "runs in each week") {
			t.Errorf("%s/2 has the warnings %q", day, got)
		}
	}
	if got := warnings(schedule.CronWithSeconds("0 0 8 13 * FRI", "UTC")); !strings.Contains(got, "Spring requires both") {
		t.Errorf("two day fields have the warnings %q", got)
	}
	if got := warnings(schedule.CronWithSeconds("0/5 0 8 ? * MON-FRI/2,*/3", "UTC")); got != "" {
		t.Errorf("a clear expression has the warnings %q", got)
	}
}

func TestDurableScheduleWithSeconds(t *testing.T) {
	inFleet(t, func(f *fleet) {
		when := simba.CronWithSeconds("10,40 * * * * *", "UTC")
		a := f.start("a", when, succeeds, simba.Durable())
		f.until(20 * second)
		a.Close(ctx)
		f.until(2 * minute)
		b := f.start("b", when, hangs, simba.Durable())
		if r := f.record(); r.Tick != momentAt(100*second) || r.Skipped != 2 {
			t.Errorf("the record is %+v, want one run for three ticks", r)
		}
		f.until(4 * minute)
		if j := f.job(); j.State != jobs.Running || j.When != "10,40 * * * * *" || j.HeldUp != 4 {
			t.Errorf("the job is %+v, want four ticks behind its run", j)
		}
		b.Close(ctx)
	})
}

func TestOnlyDifferentSecondsAreAnEdit(t *testing.T) {
	inFleet(t, func(f *fleet) {
		var plans []string
		for _, when := range []simba.When{nightly, simba.CronWithSeconds("0 3 0 * * *", "UTC"), simba.CronWithSeconds("1 3 0 * * *", "UTC")} {
			f.start("a", when, succeeds, simba.Durable()).Close(ctx)
			plans = append(plans, f.record().PlanID)
		}
		if plans[0] != plans[1] || plans[1] == plans[2] {
			t.Errorf("the plans are %q, want the first two to be equal", plans)
		}
	})
}
