package schedule

import (
	"io/fs"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba/internal/testkit/testtier"
)

// TestDialects reads the forms that crontabs and CronJob manifests use. 1 January 2027 is a Friday.
func TestDialects(t *testing.T) {
	for _, tt := range []struct{ line, zone, ticks, warning string }{
		{"0 0 */2 * 1", "UTC", "Jan 11 00:00, Jan 25 00:00, Feb 1 00:00", " AND "},
		{"0 0 1-7 * */7", "UTC", "Jan 3 00:00, Feb 7 00:00", " AND "},
		{"0 0 1,* * 1", "UTC", "Jan 2 00:00, Jan 3 00:00", " OR "},
		{"0 0 */2 * *", "UTC", "Jan 3 00:00, Jan 5 00:00", ""},
		{"0 0 ? * THU", "UTC", "Jan 7 00:00, Jan 14 00:00", ""},
		{" 0\t0 * July Monday\n", "UTC", "Jul 5 00:00", ""},
		{"0 0 * * SAT-SUN", "UTC", "Jan 2 00:00, Jan 3 00:00, Jan 9 00:00", ""},
		{"0 0 * * FRI-TUE/2", "UTC", "Jan 3 00:00, Jan 5 00:00, Jan 8 00:00", ""},
		{"0 0 * * MON/2", "UTC", "Jan 3 00:00, Jan 4 00:00, Jan 6 00:00", "includes Sunday"},
		{"0 0 * * TUE/2", "UTC", "Jan 2 00:00, Jan 5 00:00", "runs in each week"},
		{"0 0 * * 1-7/2", "UTC", "Jan 3 00:00, Jan 4 00:00", ""},
		{"0 0 * * SUN/7", "UTC", "Jan 3 00:00, Jan 10 00:00", ""},
		{"0 0 * * 7/1", "UTC", "Jan 3 00:00, Jan 10 00:00", ""},
		{"0 0 */1 * MON", "UTC", "Jan 4 00:00, Jan 11 00:00", ""},
		{"0 0 * * FRI#L", "UTC", "Jan 29 00:00, Feb 26 00:00", ""},
		{"0 0 * 12 FRIL", "UTC", "Dec 31 00:00", ""},
		{"0 0 * * SUN#4", "UTC", "Jan 24 00:00, Feb 28 00:00", ""},
		{"0 0 L-30,L-1 * *", "UTC", "Jan 30 00:00, Feb 27 00:00, Mar 1 00:00", ""},
		{"0 0 31W 4,7 *", "UTC", "Jul 30 00:00", ""},
		{"0 0 30-2 * *", "UTC", "Jan 2 00:00, Jan 30 00:00, Jan 31 00:00, Feb 1 00:00", ""},
		{"5-5 0 * * *", "UTC", "Jan 1 00:05, Jan 2 00:05", ""},
		{"1/2 0 * * *", "UTC", "Jan 1 00:01, Jan 1 00:03", ""},
		{`CRON_TZ="Asia/Tokyo" @DAILY`, "Asia/Tokyo", "Jan 1 15:00", ""},
		{"@hourly", "UTC", "Jan 1 01:00", ""},
		{"@weekly", "UTC", "Jan 3 00:00", ""},
		{"@monthly", "UTC", "Feb 1 00:00", ""},
		{"0 0 L * *", "UTC", "Jan 31 00:00, Feb 28 00:00, Mar 31 00:00, Apr 30 00:00", ""},
		{"0 0 l 2 ?", "UTC", "Feb 28 00:00, Feb 29 00:00", ""},
		{"0 0 15,L-2 * *", "UTC", "Jan 15 00:00, Jan 29 00:00, Feb 15 00:00, Feb 26 00:00", ""},
		{"0 0 LW 1,3,7 *", "UTC", "Jan 29 00:00, Mar 31 00:00, Jul 30 00:00", ""},
		{"0 0 15W 2,5,8 *", "UTC", "Feb 15 00:00, May 14 00:00, Aug 16 00:00", ""},
		{"0 0 1W 5,8 *", "UTC", "May 3 00:00, Aug 2 00:00", ""},
		{"0 0 31W * *", "UTC", "Jan 29 00:00, Mar 31 00:00, May 31 00:00", ""},
		{"0 0 * * FRIL", "UTC", "Jan 29 00:00, Feb 26 00:00, Mar 26 00:00, Apr 30 00:00", ""},
		{"0 0 * * 7L", "UTC", "Jan 31 00:00, Feb 28 00:00", "means a Sunday"},
		{"0 0 * * 5#3", "UTC", "Jan 15 00:00, Feb 19 00:00", "means a Friday"},
		{"0 0 * * thu#1,FRI#5", "UTC", "Jan 7 00:00, Jan 29 00:00, Feb 4 00:00, Mar 4 00:00", ""},
		{"0 0 L * MON#1", "UTC", "Jan 4 00:00, Jan 31 00:00, Feb 1 00:00", " OR "},
		{"0 3 L * MON-FRI", "UTC", "Jan 1 03:00, Jan 4 03:00", `"L" OR the day of week "MON-FRI"`},
		{"0 3 1W * MON-FRI", "UTC", "Jan 1 03:00, Jan 4 03:00", " OR "},
		{"0 3 1-7 * FRIL", "UTC", "Jan 1 03:00, Jan 2 03:00", " OR "},
		{"0 3 * * MON#1,3", "UTC", "Jan 4 03:00, Jan 6 03:00, Jan 13 03:00", `"3" means each Wednesday`},
		{"0 3 * * wed,FRIL", "UTC", "Jan 6 03:00, Jan 13 03:00", `"WED" means each Wednesday`},
		{"0 3 * * MON-WED,FRI#1", "UTC", "Jan 1 03:00, Jan 4 03:00", "those days of each week"},
		{"0 3 2,15W * *", "UTC", "Jan 2 03:00, Jan 15 03:00", `"2" means that day of each month`},
		{"0 3 L-1,2 * *", "UTC", "Jan 2 03:00, Jan 30 03:00", `"2" means that day of each month`},
		{"0 3 L,15 * *", "UTC", "Jan 15 03:00, Jan 31 03:00", ""},
		{"@every 1d", "", "Jan 2 00:00, Jan 3 00:00", "multiples of 24h"},
		{"@every 1w", "", "Jan 7 00:00, Jan 14 00:00", "multiples of 168h"},
		{"0 0 L * *", "Asia/Tokyo", "Jan 30 15:00, Feb 27 15:00", ""},
		{"0 23-1 * * *", "UTC", "Jan 1 01:00, Jan 1 23:00, Jan 2 00:00", ""},
		{"5/30 * * * *", "UTC", "Jan 1 00:05, Jan 1 00:35, Jan 1 01:05", ""},
		{"*/60 */24 * * *", "UTC", "Jan 2 00:00, Jan 3 00:00", ""},
		{"*/90 * * * *", "UTC", "Jan 1 01:00, Jan 1 02:00", "only the minute 0"},
		{"CRON_TZ=Asia/Tokyo 0 3 * * *", "", "Jan 1 18:00", ""},
		{"TZ=Asia/Tokyo @midnight", "UTC", "Jan 1 15:00", "overrides"},
		{"@every 1h30m", "", "Jan 1 01:30, Jan 1 03:00", "multiples of 1h30m"},
		{"0 0 29 2 */7", "Europe/Berlin", "Feb 28 23:00, Feb 28 23:00, Feb 28 23:00, Feb 28 23:00", " AND "},
	} {
		p, err := NewPlan("job", Cron(tt.line, tt.zone), Options{})
		if err != nil {
			t.Error(err)
			continue
		}
		at := Moment(time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC).UnixNano())
		for want := range strings.SplitSeq(tt.ticks, ", ") {
			at, _ = p.Next(at)
			if got := time.Unix(0, int64(at)).UTC().Format("Jan 2 15:04"); got != want {
				t.Errorf("%q has a tick at %s, want %s", tt.line, got, want)
			}
		}
		if got := strings.Join(p.Warnings(), "; "); !strings.Contains(got, tt.warning) || tt.warning == "" && got != "" {
			t.Errorf("%q has the warning %q, want %q", tt.line, got, tt.warning)
		}
	}
}

// An edit of a relative day is an edit of the times, and another spelling is not.
func TestRelativeDaysIdentifyThePlan(t *testing.T) {
	id := func(line string) string {
		p, err := NewPlan("job", Cron(line, "UTC"), Options{})
		if err != nil {
			t.Fatal(err)
		}
		return p.id
	}
	if id("0 0 L * *") == id("0 0 LW * *") || id("0 0 * * FRIL,1#2") != id("0 0 * * mon#2,5l") {
		t.Error("the ids do not follow the times")
	}
}

func TestNeverHasNoTicks(t *testing.T) {
	p, err := NewPlan("job", Cron("@never", ""), Options{Durable: true})
	if err != nil {
		t.Fatal(err)
	}
	if tick, ok := p.Next(0); ok || len(p.Warnings()) > 0 {
		t.Errorf("got the tick %d and the warnings %q", tick, p.Warnings())
	}
}

func TestInvalidIntervalDoesNotAskForAZone(t *testing.T) {
	if _, err := NewPlan("job", Cron("@every 1y", ""), Options{}); err == nil || strings.Contains(err.Error(), "zone") {
		t.Errorf("got %v", err)
	}
}

func TestMissingZoneDatabase(t *testing.T) {
	_, err := loadZone("Europe/Berlin", func(string) (*time.Location, error) { return nil, fs.ErrNotExist })
	if err == nil || !strings.Contains(err.Error(), `import _ "time/tzdata"`) || strings.Contains(err.Error(), "such as") {
		t.Errorf("unexpected error: %v", err)
	}
}

func TestHugeInputHasShortError(t *testing.T) {
	huge := strings.Repeat("1,", 5<<20)
	if _, err := NewPlan(huge, Cron(huge, huge), Options{}); err == nil || len(err.Error()) > 1000 {
		t.Errorf("got %.1000v, want a short error", err)
	}
}

// FuzzCron: an expression has a short error or a next tick, whatever moment the note has.
func FuzzCron(f *testing.F) {
	testtier.NoRace(f)
	for _, line := range []string{"0 3 * * *", "TZ=UTC @daily", "@every 1s", "1-5/2,7 22-2 ? JAN fri", "H L # * *", "0 0 L-3,LW,9W * FRIL,1#2"} {
		for _, noted := range []int64{math.MinInt64, 0, math.MaxInt64} {
			f.Add(line, noted)
		}
	}
	f.Fuzz(func(t *testing.T, line string, noted int64) {
		p, err := NewPlan("job", Cron(line, "Europe/Berlin"), Options{Durable: true})
		if err != nil {
			if len(err.Error()) > 1500 {
				t.Errorf("the error is too long: %v", err)
			}
			return
		}
		if p.calendar.never {
			return
		}
		const now = Moment(1_800_000_123 * time.Second)
		got := p.nextTicks(now, Moment(noted), false)
		same, _ := p.Next(got.last - 1)
		if next, _ := p.Next(got.last); got.noTick || same != got.last || next <= now {
			t.Errorf("got %+v, want the last tick that is due, or the next one", got)
		}
	})
}
