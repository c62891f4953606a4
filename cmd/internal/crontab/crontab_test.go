package crontab

import (
	"errors"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"
	_ "time/tzdata"

	"github.com/simba-go/simba"
)

func inBerlin() (string, error) { return "Europe/Berlin", nil }

func parse(text string) *Crontab { return Parse([]byte(text), Config{Zone: inBerlin}) }

// jobsOf returns the jobs of a crontab that must have no errors.
func jobsOf(t *testing.T, text string) []*Job {
	t.Helper()
	c := parse(text)
	if len(c.Errors) > 0 {
		t.Fatalf("%q has errors: %v", text, c.Errors)
	}
	return c.Jobs
}

const shop = `MAILTO=ops@example.com
OUT=/srv/shared
# simba: attempts=3
30 2 * * * dump-db | gzip > $OUT/shop-$(date +\%F).sql.gz
@weekly remind team%Please fill in%your hours
`

func TestSpellingsGiveTheSameJobs(t *testing.T) {
	want := jobsOf(t, shop)
	for name, text := range map[string]string{
		"CRLF":             strings.ReplaceAll(shop, "\n", "\r\n"),
		"CR":               strings.ReplaceAll(shop, "\n", "\r"),
		"byte order mark":  "\ufeff" + shop,
		"no last line end": strings.TrimSuffix(shop, "\n"),
		"tabs":             strings.Replace(shop, "30 2 * * * ", "\t30\t2 \t*\t*  *\t\t", 1),
		"quotes":           strings.Replace(shop, "OUT=/srv/shared", `OUT = "/srv/shared" `, 1),
	} {
		if got := jobsOf(t, text); !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got %+v and %+v", name, *got[0], *got[1])
		}
	}
}

func TestZonesAndNextRuns(t *testing.T) {
	jobs := jobsOf(t, `30 2 * * * a
CRON_TZ=Asia/Tokyo
30 2 * * * b
CRON_TZ=""
TZ=Asia/Tokyo
@daily c
@every 90m d
@reboot e
@never f`)
	now := time.Date(2027, 1, 4, 12, 0, 0, 0, time.UTC)
	for i, want := range []string{
		"2027-01-05T02:30:00+01:00", "2027-01-05T02:30:00+09:00", "2027-01-05T00:00:00+01:00",
		"2027-01-04T14:30:00+01:00", "0001-01-01T00:00:00Z", "0001-01-01T00:00:00Z",
	} {
		if got := jobs[i].Next(now).Format(time.RFC3339); got != want {
			t.Errorf("%s: the next run is at %s, want %s", jobs[i].Command, got, want)
		}
	}
}

func TestOnlyAJobWithoutAZoneNeedsThatOfTheMachine(t *testing.T) {
	unknown := Config{Zone: func() (string, error) { return "", errors.New("no zone") }}
	c := Parse([]byte("@daily a\n@reboot b\nCRON_TZ=UTC\n@daily c"), unknown)
	if want := []Problem{{1, "no zone"}}; !reflect.DeepEqual(c.Errors, want) {
		t.Errorf("got %v, want %v", c.Errors, want)
	}
}

func TestOptionsApplyToTheNextJobOnly(t *testing.T) {
	defaults := Options{StartWithin: time.Hour, Drain: time.Minute}
	c := Parse([]byte(`# simba: name=backup attempts=3 backoff=1m
# Ask the team before you change this.
#simba: retry-within=1d run-timeout=2h start-within=0 jitter=5s drain=3h
@daily a
@daily b
# simba: name=disabled attempts=9
#0 3 * * * c
@daily d`), Config{Zone: inBerlin, Defaults: defaults})
	if len(c.Errors)+len(c.Warnings) > 0 {
		t.Fatal(c.Errors, c.Warnings)
	}
	want := Options{
		Attempts: 3, Backoff: time.Minute, RetryWithin: 24 * time.Hour, RunTimeout: 2 * time.Hour,
		Jitter: 5 * time.Second, Drain: 3 * time.Hour,
	}
	if j := c.Jobs[0]; j.Name != "backup" || j.Options != want {
		t.Errorf("got %s with %+v", j.Name, j.Options)
	}
	for _, j := range c.Jobs[1:] {
		if !strings.HasPrefix(j.Name, j.Command+"-") || j.Options != defaults {
			t.Errorf("got %s with %+v", j.Name, j.Options)
		}
	}
}

func TestReliableLine(t *testing.T) {
	for text, want := range map[string]string{
		"reliable\n@daily a":               "map[attempts:8 backoff:10s drain:1h0m0s reliable:true]",
		"reliable drain=5s\n* * * * * a":   "map[attempts:21 backoff:1.875s drain:5s reliable:true]",
		"attempts=3 reliable\n* * * * * a": "map[attempts:3 backoff:1.875s drain:1h0m0s reliable:true]",
		"reliable=false\n@daily a":         "map[drain:1h0m0s]",
	} {
		c := Parse([]byte("# simba: "+text), Config{Zone: inBerlin, Defaults: Options{Drain: time.Hour}})
		if len(c.Errors) > 0 {
			t.Fatal(c.Errors)
		}
		j := c.Jobs[0]
		if got := fmt.Sprint(j.Options.Values()); got != want {
			t.Errorf("%q: got %s, want %s", text, got, want)
		}
		if j.Plan().Drain != j.Options.Drain || j.Options.IsExclusive() != j.Options.Reliable {
			t.Errorf("%q: drains for %v; exclusive: %t", text, j.Plan().Drain, j.Options.IsExclusive())
		}
	}
	if warnings := parse("# Simba reliable backups\n@daily a\n").Warnings; len(warnings) > 0 {
		t.Errorf("an ordinary comment has the warnings %v", warnings)
	}
	const noColon = "# simba reliable\n@daily a\n"
	wantProblem(t, noColon, parse(noColon).Warnings, "f:1: this comment sets no options")
}

// wantProblem checks that there is one problem, and that its FILE:LINE: TEXT starts with want.
func wantProblem(t *testing.T, text string, problems []Problem, want string) {
	t.Helper()
	if len(problems) != 1 || !strings.HasPrefix(problems[0].In("f"), want) {
		t.Errorf("%.80q: got %v, want %s", text, problems[:min(len(problems), 3)], want)
	} else if strings.Contains(problems[0].Text, "hunter2") {
		t.Errorf("%q shows a password", problems[0].Text)
	}
}

func TestErrors(t *testing.T) {
	var variables strings.Builder
	for i := range maxVariables + 1 {
		fmt.Fprintf(&variables, "V%d=x\n", i)
	}
	for text, want := range map[string]string{
		"\n61 * * * * a":                      `f:2: times: "61 * * * *": invalid minute "61"`,
		"0 0 30 2 * a":                        `f:1: times: "0 0 30 2 *" never runs`,
		"0 3 * * backup -p hunter2":           `f:1: times: "0 3 * * backup": invalid day of week`,
		"@often a":                            `f:1: times: "@often"`,
		"*/5 * * * * * a":                     `f:1: "*" follows the times`,
		"0 3 * * *":                           "f:1: the line is incomplete",
		"0 3 * * * %input":                    "f:1: the line is incomplete",
		"0\u00a03 * * * a b":                  "f:1: the times contain an invisible character",
		"-0 3 * * * a":                        "f:1: a - before the times",
		"mysql -phunter2 a b c d":             "f:1: want a comment, NAME=VALUE, or times",
		"export P=hunter2":                    "f:1: a crontab has no export",
		`P="hunter2" # old`:                   `f:1: the value of "P" starts with a quote`,
		"CRON_TZ=Mars/Base\n@daily a":         `f:1: unknown time zone "Mars/Base"`,
		"MAILTO=a@example.com,-oQ/tmp":        `f:1: invalid address "-oQ/tmp"`,
		"# simba: retries=3\n@daily a":        `f:1: unknown option "retries"`,
		"# simba: attempts=0\n@daily a":       `f:1: attempts: invalid number "0"`,
		"# simba: reliable=yes\n@daily a":     `f:1: reliable: invalid value "yes"`,
		"# simba: jitter=5\n@daily a":         `f:1: jitter: invalid duration "5"`,
		"# simba: jitter=-5s\n@daily a":       "f:2: jitter: invalid value -5s",
		"# simba: backoff=5s\n@daily a":       "f:2: backoff needs attempts",
		"# simba: name=a/b\n@daily a":         `f:1: invalid name "a/b"`,
		"# simba: attempts=2\n@reboot a":      "f:2: @reboot takes no options",
		"@daily a\n\x00":                      "f:2: the line has a zero byte",
		strings.Repeat("#\n", MaxSize/2+1):    "f: the file is larger than 1 MiB",
		strings.Repeat("a", maxLine+1):        "f:1: the line is longer than 64 KiB",
		strings.Repeat("@reboot a\n", 10_002): "f:10001: the file has more than 10000 jobs",
		variables.String():                    "f:257: the variables exceed the limit",
		strings.Repeat(namedJob, 2):           `f:4: the job of line 2 has the name "x" too`,

		"# simba: reliable backoff=1m\n@daily a": "f:2: backoff needs attempts",
	} {
		wantProblem(t, text, parse(text).Errors, want)
	}
	system := Parse([]byte("@daily root"), Config{System: true, Zone: inBerlin})
	wantProblem(t, "no command", system.Errors, "f:1: the line is incomplete; want five fields of times, a user")
}

const namedJob = "# simba: name=x\n@daily a\n"

func TestWarnings(t *testing.T) {
	for text, want := range map[string]string{
		"# nothing":                       "f: the file has no jobs",
		"@daily a > $(date +%F).log":      "f:1: a % ends the command",
		`@daily echo "50% done"`:          "f:1: a % ends the command",
		`@daily a \`:                      "f:1: a backslash does not continue",
		"*/90 * * * * a":                  `f:1: "*/90" matches only the minute 0`,
		"0 0 * * mon-sun a":               `f:1: the range "mon-sun" wraps around`,
		"0 22-2 * * * a":                  `f:1: the range "22-2" wraps around`,
		"PATH=$PATH:/opt\n@daily a":       `f:1: $ and ~ in the value of "PATH"`,
		"P=hunter2 # old\n@daily a":       `f:1: the # in the value of "P"`,
		"LOGNAME=x\n@daily a":             "f:1: LOGNAME is ignored",
		"TZ=UTC\n@daily a":                "f:1: TZ applies to the commands only",
		"RANDOM_DELAY=5\n@daily a":        "f:1: RANDOM_DELAY does not delay",
		"SIMBA_STORE=hunter2\n@daily a":   "f:1: SIMBA_STORE in the file applies to the jobs only",
		"# simba: attempts=2\n\n@daily a": "f:1: these options are ignored",
		"@daily a\n# simba: attempts=2":   "f:2: these options are ignored",
		"# simba attempts=2\n@daily a":    "f:1: this comment sets no options",
		"@daily a\n@weekly a":             "f:2: line 1 has the same command",
	} {
		c := parse(text)
		wantProblem(t, text, append(c.Warnings, c.Errors...), want)
	}
	if c := parse(shop + `0 8-18 * jan-jun mon-fri mail -s "It's late" joe%Go home`); len(c.Warnings) > 0 {
		t.Errorf("a usual crontab has the warnings %v", c.Warnings)
	}
}

// FuzzParse checks that each accepted job can be scheduled and started, and that the spelling of
// line ends changes nothing.
func FuzzParse(f *testing.F) {
	for _, seed := range []string{
		shop, namedJob + "@daily a\n@daily a", "CRON_TZ='UTC'\n*/5 1-3 L * * root (cd /x; php artisan y) %\\%",
		"@every 1s a\n@reboot b\n#@never c", `"A B" = ' c'`,
	} {
		f.Add(seed, false)
		f.Add(seed, true)
	}
	f.Fuzz(func(t *testing.T, text string, system bool) {
		config := Config{System: system, Zone: inBerlin}
		c := Parse([]byte(text), config)
		for _, p := range append(c.Errors, c.Warnings...) {
			if p.Text == "" || strings.ContainsAny(p.Text, "\n\x1b") {
				t.Errorf("the problem %q is not one line of text", p.Text)
			}
		}
		if len(c.Errors) > 0 {
			return
		}
		names := map[string]bool{}
		for _, j := range c.Jobs {
			if err := CheckName(j.Name); err != nil || names[j.Name] {
				t.Errorf("the name %q is invalid or repeated: %v", j.Name, err)
			}
			names[j.Name] = true
			if err := simba.CheckSchedule(j.When(), j.Options.ForSchedule()...); err != nil && !j.AtStart() {
				t.Error(err)
			}
			if j.Command == "" || system != (j.User != "") || strings.ContainsAny(j.Command, "\n\x00") {
				t.Errorf("cannot start %+v", *j)
			}
		}
		if !strings.Contains(text, "\r") && len(text) < MaxSize/4 {
			windows := Parse([]byte("\ufeff"+strings.ReplaceAll(text+"\n", "\n", "\r\n")), config)
			if !reflect.DeepEqual(windows, c) {
				t.Errorf("with CRLF and a byte order mark: got %+v, want %+v", windows, c)
			}
		}
	})
}
