//go:build unix

package command

import (
	"context"
	"log/slog"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/cmd/internal/failover"
	"github.com/simba-go/simba/internal/schedule"
	"github.com/simba-go/simba/observe"
)

// Two processes, first a and then b, use the name x. Each command tells the truth about it, or names
// the command that knows.
func TestEachKindOfNameWorksInEachCommand(t *testing.T) {
	daily := simba.Cron("0 3 * * *", "UTC")
	startSet := func(e *localEnv, c *simba.Client) {
		list := []simba.ScheduleEntry{{Name: "1", When: daily, Func: untilStopped}, {Name: "2", When: daily, Func: untilStopped}}
		if err := must(c.ScheduleSet("x")).Update(list); err != nil {
			e.t.Fatal(err)
		}
	}
	const holder, noRuns = `"name": "x", "held": true, "holder": "a"`, "simba status shows its holders"
	type answers map[string]string // by command line, a part of its output
	ofSet := answers{
		"status": "x 2 a: 1, b: 1", "status x": "x 2 a: 1, b: 1", "status x --json": "simba jobs x",
		"watch x": "2 a: 1, b: 1", "watch x --json": `"name":"x.2","held":true`, "jobs x": "x.2 schedule ok",
	}
	for kind, c := range map[string]struct {
		start func(*localEnv, *simba.Client)
		want  answers
	}{
		"lock": {
			func(e *localEnv, c *simba.Client) { go c.Lock(e.t.Context(), "x") },
			answers{"status x": "x a ", "status x --json": holder, "watch x": " a ", "jobs x": noRuns},
		},
		"task": {
			func(_ *localEnv, c *simba.Client) { must(c.Run("x", untilStopped)) },
			answers{"status x": "x a ", "watch x": " a ", "jobs x": noRuns, "jobs": "simba status"},
		},
		"schedule": {
			func(_ *localEnv, c *simba.Client) { must(c.Schedule("x", daily, untilStopped, simba.Durable())) },
			answers{"status x": "x a ", "watch x": " a ", "jobs x": "x schedule ok a"},
		},
		"set": {startSet, ofSet},
		"cron": {
			func(e *localEnv, c *simba.Client) { // a set, and a mark of the file's version
				startSet(e, c)
				(&connection{Client: c}).markAsTool()
				must(c.Lock(e.t.Context(), "x:simba.crontab."+c.Snapshot().Label))
			},
			ofSet,
		},
		"set with a limit of the same name": {
			func(e *localEnv, c *simba.Client) {
				startSet(e, c)
				must(c.Semaphore("x", 2).Acquire(e.t.Context()))
			},
			answers{"status x": ofSet["status x"], "watch x": ofSet["watch x"], "jobs x": ofSet["jobs x"]},
		},
		"group": {
			func(_ *localEnv, c *simba.Client) {
				must(c.Share("x", 2, func(ctx context.Context, _ int, t *simba.Term) error { return untilStopped(ctx, t) }))
			},
			answers{"status x": "x 2 a: 1, b: 1", "status x --json": "is a group", "watch x": "a: 1, b: 1", "jobs x": "x group ok"},
		},
		"semaphore": {
			func(e *localEnv, c *simba.Client) { must(c.Semaphore("x", 2).Acquire(e.t.Context())) },
			answers{"status x": "x semaphore 2 a, b", "watch x": " a, b ", "jobs x": "simba status what is held"},
		},
		"first run of Once": {
			func(e *localEnv, c *simba.Client) { go c.Once(e.t.Context(), "x", "k", untilStopped) },
			answers{"status x": " a ", "status x --json": "simba status x", "watch x": "simba status x", "jobs x": "simba status"},
		},
		"Once between runs": {
			func(e *localEnv, c *simba.Client) {
				must(c.Once(e.t.Context(), "x", "k", func(context.Context, *simba.Term) error { return nil }))
			},
			answers{"status x": "x (vacant)", "watch x": "simba status x", "jobs x": "x once ok"},
		},
		"cron --failover": {startFailover, answers{
			"status": "active; standbys: b", "status x": "x a ", "status x --json": holder,
			"watch x": " a ", "watch x --json": `"name":"x","held":true,"holder":"a"`, "jobs x": "x.1 schedule ok a",
			"status x.1": "simba jobs x.1", "watch x.1": "simba jobs x.1",
		}},
	} {
		t.Run(kind, func(t *testing.T) {
			inVirtualTime(t, func(e *localEnv) {
				for _, label := range []string{"a", "b"} {
					c.start(e, e.client(label))
					time.Sleep(time.Minute)
				}
				for line, want := range c.want {
					<-e.start(line).stopAfter(time.Second).code
					got := strings.Join(strings.Fields(e.output()), " ")
					mayBeVacant := strings.Contains(want, "simba ") || strings.Contains(want, "(vacant)")
					isUntrue := strings.Contains(got, "(vacant)") && !mayBeVacant ||
						strings.Contains(got, " x b ") || strings.Contains(got, "older release")
					if isUntrue || !strings.Contains(got, want) {
						e.t.Errorf("simba %s: got %q, want %q", line, got, want)
					}
				}
			})
		})
	}
}

func TestTaskWithTheNameOfACrontab(t *testing.T) {
	const task, crontab = `"name":"x","held":true,"holder":"web"[^}]*\d}`, `"holder":"a"[^}]*"kind":"crontab"}`
	startSet := func(e *localEnv, c *simba.Client) {
		entry := simba.ScheduleEntry{Name: "1", When: simba.Cron("0 3 * * *", "UTC"), Func: untilStopped}
		must(0, must(c.ScheduleSet("x")).Update([]simba.ScheduleEntry{entry}))
	}
	startLimitedSet := func(e *localEnv, c *simba.Client) {
		startSet(e, c)
		must(c.Semaphore("x", 2).Acquire(e.t.Context()))
	}
	for _, c := range []struct {
		start      func(*localEnv, *simba.Client)
		taskFirst  bool // the task leads before the command starts
		line, want string
	}{
		{startFailover, false, "watch x --json", `^{[^}]*` + crontab + ` {[^}]*` + task},
		{startFailover, false, "watch x", ` a .* web .*\(not the crontab\)`},
		{startFailover, false, "status x --json", `"holder": "a".*"kind": "crontab"`},
		{startFailover, true, "watch x --json", `^[^{]*{[^}]*` + task + `[^{]*$`},
		{startFailover, true, "watch x", ` web .* a .*\(the crontab\)`},
		{startFailover, true, "status x --json", `"holder": "web".*"remaining_ms": \d+ }`},
		{startFailover, true, "jobs x --json", `"leader": "web".*"name": "x.1"`},
		{startSet, false, "watch x --json", `"name":"x.1".*` + task},
		{startSet, false, "watch x", `a: 1; web holds x`},
		{startSet, true, "jobs x --json", `"leader": "web".*"name": "x.1"`},
		{startLimitedSet, false, "jobs x --json", `^\[ { "name": "x.1"`},
	} {
		inVirtualTime(t, func(e *localEnv) {
			c.start(e, e.client("a"))
			web := e.client("web")
			if c.taskFirst {
				must(web.Run("x", untilStopped))
			}
			time.Sleep(time.Minute)
			command := e.start(c.line)
			time.Sleep(time.Second)
			if !c.taskFirst {
				must(web.Run("x", untilStopped))
			}
			<-command.stopAfter(10 * time.Second).code
			if got := strings.Join(strings.Fields(e.output()), " "); !regexp.MustCompile(c.want).MatchString(got) {
				e.t.Errorf("simba %s: got %s, want %s", c.line, got, c.want)
			}
		})
	}
}

// startFailover contends for the crontab x, which has the line x.1.
func startFailover(e *localEnv, c *simba.Client) {
	config := failover.Config{
		Client: c, Name: "x", Log: slog.New(slog.DiscardHandler), Wall: schedule.WallClock,
		Events: func(observe.Event) {}, Notify: func([]failover.Notice) {},
	}
	line := failover.Line{Name: "x.1", SpreadName: "x.1", Times: "0 3 * * *", Zone: "UTC"}
	line.Plan = must(schedule.NewPlan(line.Name, schedule.Cron(line.Times, line.Zone), schedule.Options{Durable: true}))
	crontab := must(failover.Start(e.t.Context(), config, []failover.Line{line}))
	e.t.Cleanup(func() { crontab.Stop(context.Background()) })
}

func TestEndOfALockDoesNotShowACrontabAsVacant(t *testing.T) {
	inVirtualTime(t, func(e *localEnv) {
		startFailover(e, e.client("a"))
		time.Sleep(time.Minute)
		command := e.start("watch x --json")
		time.Sleep(time.Second)
		lock := must(e.client("web").Lock(e.t.Context(), "x"))
		time.Sleep(10 * time.Second)
		must(0, lock.Release(e.t.Context()))
		<-command.stopAfter(10 * time.Second).code
		if got := e.output(); strings.Contains(got, `"held":false`) || strings.Count(got, `"holder":"a"`) != 2 {
			e.t.Errorf("want the crontab before and after the lock, got:\n%s", got)
		}
	})
}
