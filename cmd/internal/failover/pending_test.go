package failover

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/job/cronnote"
	"github.com/simba-go/simba/internal/schedule"
	"github.com/simba-go/simba/internal/testkit/testseed"
	"github.com/simba-go/simba/schedule/jobs"
)

// slowSync runs from 1m to 3m30s, so its second time waits.
var slowSync = entry{name: "sync", times: "1,2 0 * * *", takes: 150 * time.Second, exclusive: true}

func (m *machine) stepDown() { m.cluster.check(m.election.StepDown(m.cluster.Context(), time.Second)) }

func TestWaitingTimeMovesWithTheCrontab(t *testing.T) {
	for _, leave := range []func(*machine){(*machine).terminate, (*machine).stepDown} {
		simulate(t, func(c *cluster) {
			a := c.start("a", slowSync)
			c.start("b", slowSync)
			c.until("2m10s")
			leave(a)
			c.until("10m")
			c.wantStarts("sync 1m0s a", "sync 2m0s b")
			c.wantJob("sync", jobs.OK, "")
			c.wantNotices()
		})
	}
}

func TestWaitingTimeOfADeadMachineIsNoFailure(t *testing.T) {
	simulate(t, func(c *cluster) {
		a, b := c.start("a", slowSync), c.start("b", slowSync)
		c.until("1m10s")
		go a.terminate()
		c.until("2m10s")
		c.start("c", slowSync)
		b.kill()
		c.until("10m")
		c.wantStarts("sync 1m0s a", "sync 2m0s c")
		c.wantJob("sync", jobs.OK, "")
		c.wantNotices()
	})
}

func TestWaitingTimeFollowsTheRetryOfAFormerProcess(t *testing.T) {
	for _, leave := range []func(*machine){(*machine).terminate, (*machine).kill} {
		simulate(t, func(c *cluster) {
			line := slowSync
			line.failures, line.options = 1, schedule.Options{Attempts: 2, Backoff: time.Second}
			a := c.start("a", line)
			c.start("b", line)
			c.until("1m50s")
			leave(a)
			c.until("15m")
			c.wantStarts("sync 1m0s a", "sync 1m0s b", "sync 2m0s b", "sync 2m0s b")
			c.wantJob("sync", jobs.OK, "disk full")
		})
	}
}

func TestWaitingForJitterOutlastsTheProcess(t *testing.T) {
	for _, leave := range []func(*machine){(*machine).terminate, (*machine).kill} {
		simulate(t, func(c *cluster) {
			line := entry{name: "poll", times: "1 0 * * *", options: schedule.Options{Jitter: time.Hour}}
			a := c.start("a", line)
			c.start("b", line)
			c.until("1m300ms")
			if len(c.takeStarts()) > 0 {
				return // the random delay was too short
			}
			leave(a)
			c.until("1h2m")
			c.wantStarts("poll 1m0s b")
			c.wantNotices()
		})
	}
}

func TestWaitingForTheLeaseEndsWithTheTerm(t *testing.T) {
	for failures, moment := range []string{"50s", "1m50s"} { // before the first attempt, and before the retry
		simulate(t, func(c *cluster) {
			a := c.start("a", retried(failures))
			c.start("b", retried(failures))
			c.until(moment)
			lock, err := c.connect("script").client.Lock(c.Context(), "shop.sync")
			c.check(err)
			c.takeStarts()
			c.until("3m")
			go a.terminate()
			c.until("4m")
			c.check(lock.Release(c.Context()))
			c.until("10m")
			c.wantStarts("sync 1m0s b")
			c.wantNotices()
			if j := c.wantJob("sync", jobs.OK, strings.Repeat("disk full", failures)); j.Attempt != failures+1 {
				c.Errorf("got attempt %d, want %d", j.Attempt, failures+1)
			}
		})
	}
}

func TestWaitingTimeWithoutAStandby(t *testing.T) {
	for name, test := range map[string]struct {
		restart         string
		file            []entry
		starts, notices []string
	}{
		"soon":     {restart: "8m", file: []entry{slowSync}, starts: []string{"sync 2m0s b"}},
		"too late": {restart: "9m", file: []entry{slowSync}, notices: []string{"00:02:00 UTC was dropped"}},
		"removed":  {restart: "4m", notices: []string{"changed or removed before it could start"}},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(c *cluster) {
				a := c.start("a", slowSync)
				c.until("2m10s")
				a.terminate()
				c.wantStarts("sync 1m0s a")
				c.wantJob("sync", jobs.Overdue, "")
				c.until(test.restart)
				c.start("b", test.file...)
				c.until("15m")
				c.wantStarts(test.starts...)
				c.wantNotices(test.notices...)
			})
		})
	}
}

func TestWaitingTimeObeysAPause(t *testing.T) {
	simulate(t, func(c *cluster) {
		c.start("a", slowSync)
		c.until("2m10s")
		c.pause("sync", time.Minute)
		c.until("10m")
		c.wantStarts("sync 1m0s a")
		c.wantNotices()
	})
}

func TestWaitingTimesKeepTheirOrderThroughFaults(t *testing.T) {
	simulate(t, func(c *cluster) {
		random := testseed.New(t.Name())
		line := entry{
			name: "sync", times: "@every 3s", takes: 4 * time.Second, exclusive: true,
			options: schedule.Options{Attempts: 3, Backoff: time.Second},
		}
		machines := []*machine{c.start("a", line), c.start("b", line), c.start("c", line)}
		left, crashes := map[string]time.Duration{}, 0
		for round := range 90 {
			time.Sleep(time.Second + random.Duration(20*time.Second))
			i := random.Int64N(3)
			switch m, fault := machines[i], random.Int64N(4); {
			case len(m.Schedules()) == 0:
				continue
			case fault == 0:
				m.stepDown()
				continue
			case fault == 1:
				m.kill()
				crashes++
			default:
				left[m.name] = time.Since(c.midnight)
				go m.terminate()
			}
			machines[i] = c.start(fmt.Sprint("m", round), line)
		}
		time.Sleep(2 * time.Minute)
		var last time.Duration
		repeats := 0
		for _, start := range c.takeStarts() {
			fields := strings.Fields(start)
			tick, _ := time.ParseDuration(fields[1])
			if at, ok := left[fields[2]]; ok && c.startOf(start) > at {
				c.Errorf("%q has started after the signal", start)
			}
			if tick < last {
				c.Errorf("%q has started after the run for %v", start, last)
			}
			if tick == last {
				repeats++
			}
			last = tick
		}
		if age := time.Since(c.midnight) - last; repeats > crashes || age > 10*time.Second {
			c.Errorf("%d runs were repeated after %d crashes, and the last tick is %v old", repeats, crashes, age)
		}
	})
}

// The network fails at each step between the end of the first run and the start of the second.
func TestWaitingTimeRunsOnceAfterAnOutage(t *testing.T) {
	for delay := 70 * time.Millisecond; delay < 300*time.Millisecond; delay += 20 * time.Millisecond {
		simulate(t, func(c *cluster) {
			a := c.start("a", slowSync)
			c.start("b", slowSync)
			c.until("3m30s")
			time.Sleep(delay)
			a.cutOff.Store(true)
			c.until("5m")
			a.cutOff.Store(false)
			c.until("10m")
			if got := c.takeStarts(); len(got) != 2 || !strings.HasPrefix(got[1], "sync 2m0s") {
				c.Errorf("outage after %v: got the runs %q, want one for each time", delay, got)
			}
		})
	}
}

// The time of "start" waits for the late run of "stop" until 2m20s. The active process learns only
// from its own compare-and-swap that a different one has taken that time.
func TestWaitingTimeIsNotStartedByTheLoser(t *testing.T) {
	simulate(t, func(c *cluster) {
		file := []entry{
			{name: "stop", times: "1 0 * * *", takes: 40 * time.Second},
			{name: "start", times: "2 0 * * *"},
			{name: "other", times: "2 0 * * *"},
		}
		c.start("a", file...).terminate()
		c.until("1m40s")
		c.start("a", file...)
		c.until("2m15s")
		c.takeWaitingTime("start")
		c.until("3m")
		c.wantStarts("stop 1m0s a", "other 2m0s a")
	})
}

// takeWaitingTime takes the pending time of a line, like the delayed write of a former process.
func (c *cluster) takeWaitingTime(line string) {
	c.Helper()
	const process = 1
	ctx, name := c.Context(), job.RunsName("shop."+line)
	grant, err := c.store.Open(ctx, time.Minute, "former")
	c.check(err)
	outcomes, err := c.store.Acquire(ctx, grant.Session, []string{name}, backend.Each)
	c.check(err)
	lease := backend.Lease{Name: name, Token: outcomes[0].Token}
	note, _, err := c.store.PutNote(ctx, grant.Session, lease, backend.Note{})
	c.check(err)
	if !cronnote.ParseRecord(note.Text).Pending.Waits() {
		c.Fatalf("no time waits in the record %q", note.Text)
	}
	take := cronnote.Change(func(r *cronnote.Record) { r.Pending.Take(r.Pending.Tick, process) })
	note.Text, _ = take.Apply(note.Text)
	note.Version++
	_, _, err = c.store.PutNote(ctx, grant.Session, lease, note)
	c.check(err)
	c.check(c.store.CloseSession(ctx, grant.Session))
}
