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

func noWork(context.Context, *simba.Term) error { return nil }

// expectNamed checks that the only warning of a client names a record.
func (e *localEnv) expectNamed(c *simba.Client, lease string) {
	e.t.Helper()
	if got := c.Snapshot().Warnings; len(got) != 1 || !strings.Contains(got[0].Text, " "+lease+",") {
		e.t.Errorf("got the warnings %v, want one that names %s", got, lease)
	}
}

func TestWorkNamesEachKindOfUnreadableRecord(t *testing.T) {
	for lease, use := range map[string]func(context.Context, *simba.Client){
		job.SummaryName("once"): func(ctx context.Context, c *simba.Client) {
			must(c.Once(ctx, "once", "key", noWork))
		},
		job.SummaryName("task"): func(_ context.Context, c *simba.Client) {
			must(c.Run("task", untilStopped))
		},
		job.SummaryName("found-by-cleanup"): func(ctx context.Context, c *simba.Client) {
			must(c.OnceWith(ctx, "once", "key", simba.OnceOptions{Keep: time.Minute}, noWork))
			time.Sleep(3 * time.Hour)
		},
		job.RunsName("plain"): func(_ context.Context, c *simba.Client) {
			must(c.Schedule("plain", simba.Rate(time.Minute), noWork))
		},
		job.PeriodName("saved"): func(ctx context.Context, c *simba.Client) {
			expectEqual(t, "saving", savePeriodRun(ctx, &connection{Client: c}, "saved", job.PeriodRun{}), nil)
		},
		job.PeriodName("loaded"): func(ctx context.Context, c *simba.Client) {
			must(loadPeriodRun(ctx, &connection{Client: c}, "loaded"))
		},
	} {
		inVirtualTime(t, func(e *localEnv) {
			e.damage(lease, "{")
			c := e.client("web")
			use(e.t.Context(), c)
			time.Sleep(5 * time.Minute)
			e.expectNamed(c, lease)
		})
	}
}

// The second start finds a healthy store.
func TestCronNamesAnUnreadableSource(t *testing.T) {
	for lease, command := range map[string]string{
		job.SourceName("shop.a"): "cron --name shop",
		job.SourceName("line.a"): "cron --name line --failover",
	} {
		inVirtualTime(t, func(e *localEnv) {
			e.damage(lease, "{")
			path := e.crontab("# simba: name=a\n0 12 * * * true\n")
			for _, want := range []bool{true, false} {
				_, output := e.start(command, path).stopAfter(time.Minute).wait()
				if got := strings.Contains(output, lease); got != want {
					e.t.Errorf("%s: named is %v, want %v:\n%s", lease, got, want, output)
				}
			}
		})
	}
}

func TestGroupsNameAnUnreadableSize(t *testing.T) {
	inVirtualTime(t, func(e *localEnv) {
		const lease = "orders:join"
		e.damage(lease, "{")
		first, second := e.client("first"), e.client("second")
		for _, c := range []*simba.Client{first, second} {
			must(c.Share("orders", 2, func(ctx context.Context, _ int, t *simba.Term) error {
				return untilStopped(ctx, t)
			}))
			time.Sleep(time.Minute)
		}
		e.expectNamed(first, lease)
		expectEqual(e.t, "warnings after the repair", len(second.Snapshot().Warnings), 0)
	})
}

func TestWriterNamesAnUnreadableNumberOfSlots(t *testing.T) {
	inVirtualTime(t, func(e *localEnv) {
		e.damage("table:reader.queue", "{")
		c := e.client("writer")
		must(c.RWLock("table").Lock(e.t.Context())).Release(e.t.Context())
		e.expectNamed(c, "table:reader.queue")
	})
}
