//go:build unix

package command

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/internal/job"
)

// No two periods share a plain key, or the second one would be skipped.
func TestPlainKeysAreDistinct(t *testing.T) {
	for _, name := range []string{"UTC", "Europe/Berlin", "America/New_York", "Asia/Kolkata"} {
		zone := must(time.LoadLocation(name))
		for _, period := range []time.Duration{time.Hour, day, week} {
			for _, offset := range []time.Duration{30 * time.Minute, 90 * time.Minute, 19*time.Hour + 30*time.Minute} {
				owners := map[string]string{}
				for _, month := range []time.Month{time.March, time.October} { // the clocks change
					begin := time.Date(2027, month, 10, 0, 0, 0, 0, zone)
					for now := begin; now.Sub(begin) < 4*week; now = now.Add(30 * time.Minute) {
						own := periodKey(now, period, offset)
						for _, key := range []string{own, plainPeriodOf(now, period, offset).key} {
							if owner, ok := owners[key]; ok && key != "" && owner != own {
								t.Fatalf("%s, start %v: %s and %s share %s", name, offset, owner, own, key)
							}
							owners[key] = own
						}
					}
				}
			}
		}
	}
}

func TestAddingPeriodStartRepeatsNoRun(t *testing.T) {
	const line, plain = "once x --per 1d --period-start 03:00 --tz Europe/Berlin", "2000-01-01T00:00:00_24h0m0s"
	// runs reports whether a line tries to start its CMD, which then fails.
	runs := func(e *localEnv, line string) bool {
		code, out := e.start(line + " --skipped-code 3 -- " + e.vanishingCommand(0)).wait()
		if code != 3 && code != 127 {
			e.t.Errorf("%s: got %d and %s", line, code, out)
		}
		return code == 127
	}
	// oldLine runs for a minute, and saves no start.
	oldLine := func(e *localEnv, result error) {
		go e.client("old").Once(e.t.Context(), "x", plain, func(context.Context, *simba.Term) error {
			time.Sleep(time.Minute)
			return result
		})
		time.Sleep(time.Second)
	}
	inVirtualTime(t, func(e *localEnv) {
		time.Sleep(2 * time.Hour)
		oldLine(e, nil)
		e.expect(line+" -- true", 0, `! WARN "simba: a call with a different --period-start, …`)
		time.Sleep(23 * time.Hour)
		expectEqual(e.t, "a late call", runs(e, line), false)
		time.Sleep(time.Hour)
		expectEqual(e.t, "the next day", runs(e, line), true)
	})
	inVirtualTime(t, func(e *localEnv) {
		time.Sleep(2 * time.Hour)
		oldLine(e, errBoom)
		expectEqual(e.t, "after a failure of the old line", runs(e, line), true)
		expectEqual(e.t, "after a failure of the new line", runs(e, "once x --per 24h --tz UTC"), true)
	})
	inVirtualTime(t, func(e *localEnv) {
		oldLine(e, nil)
		start := job.PeriodRun{Key: plain, At: time.Now()}
		expectEqual(e.t, "saving", savePeriodRun(e.t.Context(), &connection{Client: e.client("a")}, "x", start), nil)
		time.Sleep(2 * time.Hour)
		expectEqual(e.t, "a second line at a later time", runs(e, line), true)
		expectEqual(e.t, "its second attempt", runs(e, line), true)
	})
}

func TestPeriodStartCompletesThePlainKey(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	// The period is so long that the test never crosses its end.
	const old = "once x --per 5200w --tz UTC -- echo ran"
	changed := strings.Replace(old, "--", "--period-start 1h --", 1)
	expectEqual(t, "the new line", w.mustRun(strings.Fields(changed)...), "ran\n")
	expectEqual(t, "the new line again", w.mustRun(strings.Fields(changed)...), "")
	code, stdout, stderr := w.run(strings.Fields(old)...)
	if code != 0 || stdout != "" || !strings.Contains(stderr, "a call with --period-start") {
		t.Errorf("the old line: got %d, %q and %q, want a skip with a warning", code, stdout, stderr)
	}
}
