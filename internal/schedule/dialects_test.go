package schedule_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/internal/schedule"
)

func TestWarningsGiveBothReadings(t *testing.T) {
	for line, want := range map[string]string{
		"0 0 9 ? * 2-6":       `"2-6" means TUE,WED,THU,FRI,SAT, as in cron(8) and Spring, but MON,TUE,WED,THU,FRI in Quartz`,
		"0 0 9 ? * WED,1":     "means MON,WED, as in cron(8) and Spring, but SUN,WED in Quartz",
		"0 0 9 ? * 7-1":       "means SUN,MON, as in cron(8) and Spring, but SUN,SAT in Quartz",
		"0 0 9 * * 2 *":       "but MON in Quartz",
		"0 9 ? * 2":           "but MON in Quartz",
		"0 8 * * ? *":         `second "0", minute "8" and hour "*", but in AWS minute "0" and hour "8"; for that, use the five fields "0 8 * * ?"`,
		"0 5 ? * 2-6 *":       `the five fields "0 5 ? * 2-6" (in Go, with simba.Cron), but with the days MON,TUE,WED,THU,FRI`,
		"0 0 9 * * 1-5":       "",
		"0 0 9 ? * MON-FRI *": "",
		"0 0 9 ? * 0-4":       "", // Quartz has no day 0
		"0 0 9 ? * 1-7":       "",
		"0 0 9 ? * */2":       "",
		"0 0 2 * * ?":         "",
		"0 45 4 ? * *":        "",
	} {
		when := schedule.CronWithSeconds(line, "UTC")
		if len(strings.Fields(line)) == 5 {
			when = schedule.Cron(line, "UTC")
		}
		got := strings.Join(must(schedule.NewPlan("", when, schedule.Options{})).Warnings(), "\n")
		if !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("%q has the warnings %q, want %q", line, got, want)
		}
	}
}

func TestErrorsRecogniseLinesOfAWS(t *testing.T) {
	for _, when := range []simba.When{simba.Cron("0 8 * * ? *", "UTC"), simba.CronWithSeconds("0 8 ? * MON *", "UTC")} {
		got := fmt.Sprint(simba.CheckSchedule(when))
		if !strings.Contains(got, `AWS, use the five fields "0 8 `) || strings.Contains(got, "CronWithSeconds") {
			t.Errorf("%v: got %s", when, got)
		}
	}
}

// A year of * is not stored in the record.
func TestAnyYearLeavesTheRecordUnchanged(t *testing.T) {
	inFleet(t, func(f *fleet) {
		const line = "TZ=UTC 0 0 3 * * ?"
		f.start("a", simba.CronWithSeconds(line, ""), succeeds, simba.Durable()).Close(ctx)
		before := f.record()
		f.start("a", simba.CronWithSeconds(line+" *", ""), succeeds, simba.Durable()).Close(ctx)
		if r := f.record(); r.When != line || r.PlanID != before.PlanID {
			t.Errorf("the record has changed from %+v to %+v", before, r)
		}
	})
}
