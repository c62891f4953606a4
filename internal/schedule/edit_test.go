package schedule_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/schedule/jobs"
)

// Two processes with different times take turns. A minute has a tick if it matches the times of the
// process that leads then. Its first attempt fails, so many handovers find a retry pending.
func TestAlternatingEditsNeitherRepeatNorLoseATick(t *testing.T) {
	inFleet(t, func(f *fleet) {
		var want, got []string
		failsOnce := func(ctx context.Context) error {
			tick := simba.TickOf(ctx)
			got = append(got, fmt.Sprintf("%s #%d", clock(tick.Time), tick.Attempt))
			if tick.Attempt == 1 {
				return fails(ctx)
			}
			return nil
		}
		random, now := rand.New(rand.NewPCG(3, 4)), 0
		f.until(10 * second)
		for i := range 30 {
			step := 2 + i%2
			when := simba.Cron(fmt.Sprintf("*/%d * * * *", step), "UTC")
			p := f.start(fmt.Sprint(i), when, failsOnce, simba.Retry(2, 20*second))
			for range 1 + random.IntN(3) {
				now++
				if tick := clock(at(time.Duration(now) * minute)); now%step == 0 {
					want = append(want, tick+" #1", tick+" #2")
				}
			}
			f.until(time.Duration(now)*minute + 10*second)
			p.Close(ctx)
		}
		f.start("last", onRequest, failsOnce, simba.Retry(2, 20*second))
		f.until(time.Duration(now+1) * minute)
		if fmt.Sprint(got) != fmt.Sprint(want) {
			t.Errorf("the attempts are\n%v, want\n%v", got, want)
		}
		f.wantWarnings("disk full")
	})
}

func TestEditToARateKeepsAMissedTick(t *testing.T) {
	inFleet(t, func(f *fleet) {
		f.start("a", nightly, succeeds, simba.Durable()).Close(ctx)
		f.until(4 * minute)
		f.start("b", simba.Rate(10*minute), succeeds, simba.Durable())
		f.until(14 * minute)
		f.wantRuns(
			"00:04 b 00:03 #1",
			"00:13 b 00:13 #1",
		)
	})
}

func TestEditThatRemovesRetriesReportsAStoppedRun(t *testing.T) {
	inFleet(t, func(f *fleet) {
		f.start("a", simba.Rate(time.Hour), hangs, simba.Retry(2, minute)).Close(ctx)
		f.start("b", simba.Rate(time.Hour), succeeds, simba.Durable())
		f.until(minute)
		f.wantWarnings("giving up")
		f.wantFailure("a", 0, "the tick was given up")
	})
}

func TestEditFromNeverMakesUpForNoTick(t *testing.T) {
	inFleet(t, func(f *fleet) {
		a := f.start("a", onRequest, succeeds, simba.Durable())
		f.until(4 * minute)
		if j := must(f.List(ctx))[0]; j.State == jobs.Overdue || !j.Next.IsZero() {
			t.Errorf("the job is %+v, want no next run", j)
		}
		a.Close(ctx)
		f.start("b", eachTenMinutes, succeeds, simba.Durable())
		f.until(14 * minute)
		f.wantRuns("00:13 b 00:13 #1")
		f.wantNoFailure()
	})
}

// The job is paused, and a process with different times takes over each 10 minutes from 00:25 on.
func TestRunAfterEditsIsForTheLastMissedTick(t *testing.T) {
	for _, c := range []struct {
		edits   []string // the minutes of each expression
		tick    string
		skipped int
	}{
		{[]string{"1/10"}, "00:23", 2},
		{[]string{"4/10"}, "00:24", 2},
		{[]string{"59"}, "00:23", 2},
		{[]string{"59", "58"}, "00:23", 2},
		{[]string{"4/10", "1/10"}, "00:34", 3},
		{[]string{"4/10", "3/10"}, "00:34", 3},
	} {
		t.Run(fmt.Sprint(c.edits), func(t *testing.T) {
			inFleet(t, func(f *fleet) {
				checksSkipped := func(ctx context.Context) error {
					if got := simba.TickOf(ctx).Skipped; got != c.skipped {
						t.Errorf("the run makes up for %d earlier ticks, want %d", got, c.skipped)
					}
					return nil
				}
				p, now := f.start("first", eachTenMinutes, succeeds, simba.Durable()), 15*minute
				f.pause()
				for i, minutes := range c.edits {
					now += 10 * minute
					f.until(now)
					p.Close(ctx)
					p = f.start(fmt.Sprint(i+1), simba.Cron(minutes+" * * * *", "UTC"), checksSkipped, simba.Durable())
				}
				f.resume()
				f.until(now + 2*minute)
				f.wantRuns(fmt.Sprintf("%s %d %s #1", clock(at(now)), len(c.edits), c.tick))
				f.wantNoFailure()
			})
		})
	}
}
