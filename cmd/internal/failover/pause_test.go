package failover

import (
	"fmt"
	"testing"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/schedule"
	"github.com/simba-go/simba/internal/testkit/teststore"
	"github.com/simba-go/simba/internal/testkit/testtier"
	"github.com/simba-go/simba/schedule/jobs"
)

func TestPauseOfTenThousandLines(t *testing.T) {
	testtier.NoRace(t)
	testtier.Long(t)
	testPauseOfManyLines(t, 10_000)
}

// The race detector gets a smaller size, because it is very slow with so many goroutines.
func TestPauseOfTwoBatchesOfLines(t *testing.T) {
	testtier.Long(t)
	testPauseOfManyLines(t, backend.MaxBatch+100)
}

func testPauseOfManyLines(t *testing.T, size int) {
	simulate(t, func(c *cluster) {
		file := make([]entry, size)
		for i := range file {
			file[i] = entry{name: fmt.Sprint("line", i), times: "1,2 0 * * *"}
		}
		a := c.start("a", file...)
		operator := jobs.New(teststore.Intercept(c.store, a.intercept), simba.WithClock(c.clock))
		timed := func(call func() (jobs.SetChange, error)) {
			began := time.Now()
			change, err := call()
			if err != nil || len(change.Jobs) != len(file) || time.Since(began) > 25*time.Second {
				c.Fatalf("%d jobs have changed in %v: %v", len(change.Jobs), time.Since(began), err)
			}
		}
		c.until("20s")
		timed(func() (jobs.SetChange, error) { return operator.PauseSet(c.Context(), "shop", jobs.PauseOptions{}) })
		c.until("1m20s")
		timed(func() (jobs.SetChange, error) { return operator.ResumeSet(c.Context(), "shop", jobs.ResumeOptions{}) })
		c.wantStarts()
		c.until("2m5s")
		if runs := len(c.takeStarts()); runs != len(file) {
			c.Errorf("%d lines have run after the pause", runs)
		}
	})
}

func TestPauseOfACrontabReachesEachKindOfLine(t *testing.T) {
	simulate(t, func(c *cluster) {
		c.start("a", minutely, withRetry(minutely.times),
			entry{name: "dump", times: minutely.times, exclusive: true},
			entry{name: "poll", times: minutely.times, options: schedule.Options{Jitter: time.Second}})
		c.until("1m30s")
		c.takeStarts()
		paused, err := c.operator.PauseSet(c.Context(), "shop", jobs.PauseOptions{})
		c.check(err)
		if len(paused.Jobs) != 4 {
			c.Errorf("got the paused jobs %q, want all four", paused.Jobs)
		}
		c.until("4m")
		c.wantStarts()
	})
}

func TestClockThatIsSetBackIntoAnEndedPauseSkipsNoTime(t *testing.T) {
	simulate(t, func(c *cluster) {
		a := c.start("a", entry{name: "report", times: "3 0 * * *"})
		c.pause("report", 2*time.Minute)
		c.until("3m10ms") // the time is being claimed
		a.skew.Store(-int64(2 * time.Minute))
		c.until("6m")
		c.wantStarts("report 3m0s a")
	})
}

// withEachEdit runs a story whose edit is a reload, and one in which it comes with a different machine.
func withEachEdit(t *testing.T, file []entry, story func(c *cluster, edit func(...entry) (machine string))) {
	for _, isReload := range []bool{true, false} {
		t.Run(fmt.Sprint("reload=", isReload), func(t *testing.T) {
			simulate(t, func(c *cluster) {
				active := c.start("a", file...)
				c.until("10s")
				story(c, func(edited ...entry) string {
					if isReload {
						active.Update(active.lines(edited...))
					} else {
						active.terminate()
						active = c.start(active.name+"a", edited...)
					}
					return active.name
				})
			})
		})
	}
}

func TestPauseOfACrontabCoversLaterLines(t *testing.T) {
	withEachEdit(t, []entry{minutely}, func(c *cluster, edit func(...entry) string) {
		_, err := c.operator.PauseSet(c.Context(), "shop", jobs.PauseOptions{})
		c.check(err)
		machine := edit(entry{name: "remind", times: "*/2 * * * *"})
		c.until("3m")
		c.wantStarts()
		c.wantJob("remind", jobs.Paused, "")
		_, err = c.operator.ResumeSet(c.Context(), "shop", jobs.ResumeOptions{})
		c.check(err)
		c.until("4m10s")
		c.wantStarts("remind 4m0s " + machine)
		machine = edit(entry{name: "report", times: "5 * * * *"})
		c.until("5m10s")
		c.wantStarts("report 5m0s " + machine)
	})
}

func TestEditedLineKeepsItsPause(t *testing.T) {
	file := []entry{{name: "bill-0000000a", times: "* * * * *"}, {name: "remind-0000000a", times: "* * * * *"}}
	for _, edited := range []entry{
		{name: "bill-0000000b", times: "* * * * *"},
		{name: "bill-0000000b", times: "0-59 * * * *"},
		{name: "charge-0000000b", times: "* * * * *"},
	} {
		withEachEdit(t, file, func(c *cluster, edit func(...entry) string) {
			c.pause("bill-0000000a", 0)
			machine := edit(edited, entry{name: "remind-0000000b", times: "* * * * *"})
			c.until("1m10s")
			c.wantStarts("remind-0000000b 1m0s " + machine)
			isCertain := edited.name == "bill-0000000b" && edited.times == file[0].times
			if j := c.wantJob(edited.name, jobs.Paused, ""); j.NeedsAttention() == isCertain {
				c.Errorf("got %+v, want attention only for a guess", j)
			}
			_, err := c.operator.Resume(c.Context(), "shop."+edited.name, jobs.ResumeOptions{})
			c.check(err)
			machine = edit(edited)
			c.until("2m10s")
			c.wantStarts(edited.name + " 2m0s " + machine)
			machine = edit(file[0]) // a rollback must not bring the pause back
			c.until("3m10s")
			c.wantStarts("bill-0000000a 3m0s " + machine)
		})
	}
}

// A machine with an older file takes a line for removed while the other machine restarts.
func TestLineThatReturnsKeepsThePauseOfItsCrontab(t *testing.T) {
	simulate(t, func(c *cluster) {
		held, later := entry{name: "held", times: "5 0 * * *"}, entry{name: "later", times: "5 0 * * *"}
		resumed := entry{name: "resumed", times: "0 1 * * *"}
		a := c.start("a", resumed, held)
		c.until("1m")
		_, err := c.operator.PauseSet(c.Context(), "shop", jobs.PauseOptions{})
		c.check(err)
		_, err = c.operator.Resume(c.Context(), "shop.resumed", jobs.ResumeOptions{})
		c.check(err)
		b := c.start("b", resumed)
		a.kill()
		c.until("3m")
		b.kill()
		c.start("c", resumed, held, later)
		c.until("6m")
		c.wantStarts("later 5m0s c")
		c.wantJob("held", jobs.Paused, "")
	})
}
