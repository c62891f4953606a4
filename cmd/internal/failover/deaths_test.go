package failover

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/simba-go/simba/internal/schedule"
	"github.com/simba-go/simba/internal/testkit/testtier"
	"github.com/simba-go/simba/schedule/jobs"
)

// A startedRun waits until the test ends it.
type startedRun struct {
	Run
	on *machine
}

// reliableLine returns a minutely line whose runs last until their lease or the test ends.
func reliableLine(options schedule.Options) (entry, <-chan startedRun) {
	runs := make(chan startedRun, 100)
	options.Reliable = true
	return entry{
		name: "dump", times: "* * * * *", exclusive: true, options: options,
		command: func(ctx context.Context, m *machine, r Run) error {
			runs <- startedRun{r, m}
			<-ctx.Done()
			return ctx.Err()
		},
	}, runs
}

func (c *cluster) nextRun(runs <-chan startedRun, attempt int, least, most time.Duration) startedRun {
	c.Helper()
	began := time.Now()
	select {
	case r := <-runs:
		if waited := time.Since(began); r.Attempt != attempt || waited < least {
			c.Errorf("got attempt %d after %v, want %d after at least %v", r.Attempt, waited, attempt, least)
		}
		return r
	case <-time.After(most):
		c.Fatalf("attempt %d has not begun within %v", attempt, most)
		return startedRun{}
	}
}

func TestALineThatKillsItsMachineIsSlowed(t *testing.T) {
	testtier.NoRace(t)
	for _, lives := range []time.Duration{0, 5 * time.Second} {
		simulate(t, func(c *cluster) {
			line, runs := reliableLine(schedule.Options{})
			c.start("a", line)
			c.start("b", line)
			for i, pause := range []time.Duration{0, 0, 0, 40, 80, 160, 320, 320, 200, 320} {
				if i == 8 {
					time.Sleep(2 * time.Minute)
					c.wantJob("dump", jobs.Failed, "may be what kills its process")
				}
				most := (pause + 90) * time.Second
				if pause == 0 {
					most = time.Minute
				}
				r := c.nextRun(runs, i%8+1, pause*time.Second, most)
				time.Sleep(lives)
				r.on.kill()
				c.start(fmt.Sprint("new-", i), line)
			}
		})
	}
}

func TestErrorsBetweenDeathsDoNotEndTheCount(t *testing.T) {
	simulate(t, func(c *cluster) {
		line, runs := reliableLine(schedule.Options{})
		lasts := line.command
		line.command = func(ctx context.Context, m *machine, r Run) error {
			if r.Attempt%2 == 1 {
				return errors.New("exit status 1")
			}
			return lasts(ctx, m, r)
		}
		c.start("a", line)
		c.start("b", line)
		for i, pause := range []time.Duration{0, 0, 0, 40, 80, 160, 320, 320, 320, 320} {
			r := c.nextRun(runs, 2*(i%8)+2, pause*time.Second, (pause+150)*time.Second)
			time.Sleep(5 * time.Second)
			r.on.kill()
			c.start(fmt.Sprint("new-", i), line)
		}
	})
}

func TestMachinesThatAreCutOffDoNotSlowALine(t *testing.T) {
	simulate(t, func(c *cluster) {
		line, runs := reliableLine(schedule.Options{})
		for _, name := range []string{"a", "b", "c"} {
			c.start(name, line)
		}
		for attempt := 1; attempt <= 10; attempt++ {
			r := c.nextRun(runs, attempt, 0, time.Minute)
			time.Sleep(30 * time.Second)
			r.on.cutOff.Store(true)
			time.Sleep(time.Minute)
			r.on.cutOff.Store(false)
		}
		c.mu.Lock()
		defer c.mu.Unlock()
		for _, e := range c.interrupted {
			if e.Deaths > 0 {
				c.Errorf("got %+v", e)
			}
		}
	})
}

func TestKillsDuringAShutdownDoNotSlowALine(t *testing.T) {
	simulate(t, func(c *cluster) {
		line, runs := reliableLine(schedule.Options{Drain: 20 * time.Second})
		c.start("a", line)
		c.start("b", line)
		const shutdowns, deaths = 4, 3
		for attempt := 1; attempt <= shutdowns+deaths; attempt++ {
			r := c.nextRun(runs, attempt, 0, 10*time.Minute)
			time.Sleep(5 * time.Second)
			if attempt <= shutdowns {
				go r.on.terminate()
				time.Sleep(10 * time.Second)
			}
			r.on.kill()
			c.start(fmt.Sprint("new-", attempt), line)
		}
		time.Sleep(time.Minute)
		c.mu.Lock()
		defer c.mu.Unlock()
		var got []int
		for _, e := range c.interrupted {
			got = append(got, e.Deaths)
		}
		if want := []int{0, 0, 0, 0, 0, 0, deaths}; !slices.Equal(got, want) {
			c.Errorf("the interrupted runs report %v deaths, want %v", got, want)
		}
	})
}
