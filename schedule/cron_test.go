package schedule

import (
	"io/fs"
	"math"
	"strings"
	"testing"
	"time"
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
	for _, line := range []string{"0 3 * * *", "TZ=UTC @daily", "@every 1s", "1-5/2,7 22-2 ? JAN fri", "H L # * *"} {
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
		const now = Moment(1_800_000_123 * time.Second)
		got := p.nextTicks(now, Moment(noted), false)
		same, _ := p.Next(got.last - 1)
		if next, _ := p.Next(got.last); got.noTick || same != got.last || next <= now {
			t.Errorf("got %+v, want the last tick that is due, or the next one", got)
		}
	})
}
