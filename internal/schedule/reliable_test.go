package schedule

import (
	"testing"
	"time"

	"github.com/simba-go/simba/internal/job"
)

func reliablePlan(t *testing.T, when When) *Plan {
	t.Helper()
	p, err := NewPlan("", when, Options{Reliable: true})
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func TestReliablePausesFitTheInterval(t *testing.T) {
	const shortest = 32 * minInterval
	for interval := minInterval; interval < 1000*time.Hour; interval = interval*3 + 1 {
		policy := reliablePlan(t, Rate(interval)).retries()
		var sum, last time.Duration
		for attempt := 1; attempt < policy.Attempts; attempt++ {
			last = policy.FollowUp(job.Setback{Attempt: attempt, TimeLeft: job.Unlimited, MaxPause: job.Unlimited}).Pause
			sum += last
		}
		if last > max(interval, shortest) || sum < 15*time.Minute || sum-last >= 15*time.Minute {
			t.Errorf("every %v: the pauses grow to %v, and add up to %v", interval, last, sum)
		}
	}
}

func TestShortestGap(t *testing.T) {
	for line, want := range map[string]time.Duration{
		"* * * * * *":           time.Second,
		"*/7 * * * * *":         4 * time.Second,
		"5,55 */2 * * * *":      50 * time.Second,
		"0 */7 * * * *":         4 * time.Minute,
		"0 */7 3 * * *":         7 * time.Minute,
		"0 0,2,30 3 29 2 *":     2 * time.Minute,
		"0 0 8-17 * * MON-FRI":  time.Hour,
		"10,55 0,59 0,23 * * *": 15 * time.Second,
		"0 30 2 * * *":          24 * time.Hour,
		"@every 90s":            90 * time.Second,
		"@hourly":               time.Hour,
		"@never":                24 * time.Hour,
	} {
		if got := reliablePlan(t, CronWithSeconds(line, "Europe/Berlin")).calendar.shortestGap(); got != want {
			t.Errorf("%q: got %v, want %v", line, got, want)
		}
	}
}

func TestReliableKeepsAPlannedRetryUnlessTheLimitIsGiven(t *testing.T) {
	for _, o := range []Options{{Reliable: true}, {Reliable: true, Retry: true, Attempts: 2}} {
		p, err := NewPlan("", Rate(time.Hour), o)
		if err != nil {
			t.Fatal(err)
		}
		d := p.retries().FollowUp(job.Setback{Attempt: 20, TimeLeft: job.Unlimited, MaxPause: time.Second})
		if givesUp := d.Step == job.GiveUpSpent; givesUp != o.Retry {
			t.Errorf("with the limit %d, the decision is %+v", o.Attempts, d)
		}
	}
}

// A caller's deadline shortens only a drain that no option has asked for.
func TestDrainOfReliableIsNoDefault(t *testing.T) {
	p := reliablePlan(t, Rate(time.Hour))
	if p.ChooseDefaults(true); p.Drain != reliableDrain || p.DrainsByDefault {
		t.Errorf("got the drain %v and the defaults %+v", p.Drain, p.Defaults)
	}
}
