package schedule

import (
	"archive/zip"
	"flag"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba/internal/testkit/testtier"
)

var (
	cronSeed   = flag.Uint64("cron.seed", 1, "seed of TestCronMatchesModel")
	cronRounds = flag.Int("cron.rounds", 3, "expressions for each zone in TestCronMatchesModel")
)

// modelField is the text of a field, and the values from which that text was generated. The model
// therefore shares no code with the parser.
type modelField struct {
	text    string
	matches [60]bool
}

func drawField(r *rand.Rand, low, high int, names ...string) (f modelField) {
	spell := func(value int) string {
		if value-low < len(names) && r.IntN(2) == 0 {
			return names[value-low]
		}
		return fmt.Sprintf("%0*d", 1+r.IntN(2), value)
	}
	var items []string
	for range 1 + r.IntN(2)*r.IntN(3) {
		first := low + r.IntN(1+r.IntN(high-low+1)) // often small, because clocks change at night
		last, step := first+r.IntN(high-first+1), 1
		item := spell(first) + "-" + spell(last)
		switch r.IntN(4) {
		case 0:
			item, last = spell(first), first
		case 1, 2:
			item, first, last = "*", low, high
		}
		if last > first && r.IntN(3) == 0 {
			step = 1 + r.IntN(1+r.IntN(high+5))
			item += fmt.Sprint("/", step)
		}
		for value := first; value <= last; value += step {
			f.matches[value] = true
		}
		items = append(items, item)
	}
	f.text = strings.Join(items, ",")
	return f
}

// cronModel is a line of a crontab, for a daemon that wakes up every minute.
type cronModel struct{ minute, hour, day, month, weekday modelField }

func drawModel(r *rand.Rand) *cronModel {
	return &cronModel{
		drawField(r, 0, 59), drawField(r, 0, 23), drawField(r, 1, 31),
		drawField(r, 1, 12, strings.Fields("JAN feb Mar APR may JUN JUL aug SEP oct NOV dec")...),
		drawField(r, 0, 7, strings.Fields("sun MON Tue WED THU fri SAT")...),
	}
}

func (m *cronModel) String() string {
	return strings.Join([]string{m.minute.text, m.hour.text, m.day.text, m.month.text, m.weekday.text}, " ")
}

// matches takes a local time in minutes since 1970.
func (m *cronModel) matches(local int64) bool {
	t := time.Unix(local*60, 0).UTC()
	if !m.minute.matches[t.Minute()] || !m.hour.matches[t.Hour()] || !m.month.matches[t.Month()] {
		return false
	}
	day := m.day.matches[t.Day()]
	weekday := m.weekday.matches[t.Weekday()] || t.Weekday() == time.Sunday && m.weekday.matches[7]
	if m.day.text[0] == '*' || m.weekday.text[0] == '*' {
		return day && weekday
	}
	return day || weekday
}

// ticks returns the runs in (from, to]. Like cron(8), it catches up on times of day that the clock
// skips, and does not repeat them. Which lines mean a time of day is Simba's own rule (ADR 14).
func (m *cronModel) ticks(from, to time.Time) (ticks []Moment) {
	localMinute := func(t time.Time) int64 {
		_, offset := t.Zone()
		return (t.Unix() + int64(offset)) / 60
	}
	everyHour := !slices.Contains(m.hour.matches[:24], false)
	at := from.Truncate(time.Minute).Add(-4 * time.Hour)
	for handled := localMinute(at); !at.After(to); at = at.Add(time.Minute) {
		now, due := localMinute(at), false
		if everyHour {
			handled = now - 1
		}
		for ; handled < now; handled++ {
			due = due || m.matches(handled+1)
		}
		if due && at.After(from) {
			ticks = append(ticks, Moment(at.UnixNano()))
		}
	}
	return ticks
}

// drawStart returns a time up to 2100: on any day, before the end of a year, or before the clocks
// change.
func drawStart(r *rand.Rand, zone *time.Location) time.Time {
	const day = 24 * time.Hour
	at := time.Date(2000+r.IntN(101), 1, 1+r.IntN(366), 0, 0, 0, 0, zone)
	switch r.IntN(4) {
	case 0:
		at = time.Date(at.Year(), 12, 31, 0, 0, 0, 0, zone)
	case 1, 2:
		for i := 0; i < 366 && utcOffset(at) == utcOffset(at.Add(day)); i++ {
			at = at.Add(day)
		}
	}
	return at.Add(time.Duration(r.Int64N(int64(day))) - day/2)
}

// TestCronMatchesModel compares random expressions with the model, in all zones. Go's zone data
// has rules for the future, whereas that of most systems lists the changes up to 2037.
func TestCronMatchesModel(t *testing.T) {
	testtier.NoRace(t)
	root, err := exec.Command("go", "env", "GOROOT").Output()
	if err != nil {
		t.Fatal(err)
	}
	embedded, err := zip.OpenReader(filepath.Join(strings.TrimSpace(string(root)), "lib", "time", "zoneinfo.zip"))
	if err != nil {
		t.Fatal(err)
	}
	defer embedded.Close()
	for name, source := range map[string]fs.FS{"go": embedded, "system": os.DirFS("/usr/share/zoneinfo")} {
		t.Run(name, func(t *testing.T) {
			r := rand.New(rand.NewPCG(*cronSeed, uint64(len(name))))
			zones, ticks := 0, 0
			for _, file := range embedded.File {
				data, err := fs.ReadFile(source, file.Name)
				if err != nil {
					continue // the system has a different release of the database
				}
				zone, err := time.LoadLocationFromTZData(file.Name, data)
				if err != nil {
					t.Fatal(err)
				}
				zones++
				for range *cronRounds {
					ticks += compareWithModel(t, drawModel(r), drawStart(r, zone))
				}
			}
			if zones == 0 && name == "system" {
				t.Skip("this machine has no /usr/share/zoneinfo")
			}
			if t.Logf("%d ticks in %d zones", ticks, zones); zones < 300 || ticks < zones {
				t.Error("too few comparisons")
			}
		})
	}
}

// compareWithModel compares the ticks of 40 hours, and returns their number.
func compareWithModel(t *testing.T, m *cronModel, from time.Time) int {
	to := from.Add(40 * time.Hour)
	want := m.ticks(from, to)
	c, problems := newCalendar(Cron(m.String(), "UTC"))
	if problems != nil {
		if slices.Contains(m.day.matches[:30], true) || len(want) > 0 {
			t.Fatalf("%q is refused: %v", m, problems[0])
		}
		return 0 // such as 30 February
	}
	c.zone = from.Location()
	at := Moment(from.UnixNano())
	for i := 0; i <= len(want); i++ {
		tick, ok := c.next(at)
		if !ok || i < len(want) && tick != want[i] || i == len(want) && tick <= Moment(to.UnixNano()) {
			t.Fatalf("seed %d: %q in %v after %v: got %v, %t; the model has %v", *cronSeed, m, c.zone,
				time.Unix(0, int64(at)).In(c.zone), tick, ok, want[i:min(i+1, len(want))])
		}
		at = tick
	}
	return len(want)
}
