package api_test

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/internal/testkit/teststore"
	"github.com/simba-go/simba/schedule/jobs"
)

func backupList(fn simba.TaskFunc, cron string, names ...string) (list []simba.ScheduleEntry) {
	for _, name := range names {
		list = append(list, simba.ScheduleEntry{Name: name, When: simba.Cron(cron, "UTC"), Func: fn})
	}
	return list
}

func TestListsThatStayDifferentCauseAWarning(t *testing.T) {
	const often, yearly = "* * * * *", "0 3 1 7 *"
	short, long := backupList(noTask, often, "shop"), backupList(noTask, often, "shop", "wiki")
	slow := backupList(returnsAfter(50*time.Minute, nil), often, "wiki")
	busy := slices.Concat(short, backupList(returnsAfter(2*time.Minute, nil), often, "wiki"))
	type lists = [2][]simba.ScheduleEntry
	for name, c := range map[string]struct {
		first, second lists
		warns         bool // the second process
	}{
		"removed in one":              {lists{long, long}, lists{long, short}, true},
		"added in one":                {lists{short, short}, lists{long, short}, true},
		"a job that has never run":    {lists{short, short}, lists{slices.Concat(short, backupList(noTask, yearly, "wiki")), short}, true},
		"a job that always runs":      {lists{short, short}, lists{busy, short}, true},
		"removed in both":             {lists{long, long}, lists{short, short}, false},
		"removed during a long run":   {lists{slow, slow}, lists{short, short}, false},
		"equal, beside a longer name": {lists{short, short}, lists{short, short}, false},
	} {
		t.Run(name, func(t *testing.T) {
			virtualTime(t, func(t *testing.T, env *testEnv) {
				var logs [2]logBuffer
				var sets [2]*simba.ScheduleSet
				must(env.openDirectly().Schedule("backups.other", simba.Rate(time.Minute), noTask, simba.Durable()))
				for i := range sets {
					client := must(env.open(t.Context(), env.store, simba.WithLogger(logs[i].logger(slog.LevelWarn))))
					defer client.Close(context.Background())
					sets[i] = must(client.ScheduleSet("backups"))
					must(0, sets[i].Update(c.first[i]))
				}
				time.Sleep(90 * time.Second)
				for i, set := range sets {
					must(0, set.Update(c.second[i]))
				}
				time.Sleep(9 * time.Minute)
				if got := logs[0].String() + logs[1].String(); got != "" {
					t.Errorf("within the time of a deployment, the logs have:\n%s", got)
				}
				want := 0
				if c.warns {
					want = 1
				}
				for _, wait := range []time.Duration{7 * time.Minute, 20 * time.Minute} {
					time.Sleep(wait)
					got := logs[0].String() + logs[1].String()
					if strings.Count(got, "different lists") != want || strings.Count(logs[1].String(), "set=backups name=backups.wiki") != want {
						t.Errorf("want %d warnings about the entry:\n%s", want, got)
					}
				}
			})
		})
	}
}

// closingDuringARead returns a store that closes p while the answer to a read of name is on its way.
// That happens when readsLeft reaches zero. The channel is closed then.
func closingDuringARead(env *testEnv, p *simba.Client, name string, readsLeft *atomic.Int64) (simba.Store, <-chan struct{}) {
	closed := make(chan struct{})
	return teststore.Intercept(env.store, func(ctx context.Context, c *teststore.Call, do func(context.Context) error) error {
		err := do(ctx)
		if c.Method == "Inspect" && slices.Contains(c.Names, name) && readsLeft.Add(-1) == 0 {
			go p.Close(context.Background())
			time.Sleep(10 * time.Millisecond)
			close(closed)
		}
		return err
	}), closed
}

// The store still watches the job for the candidacy that has just ended, so it does not check it again.
func TestSetSeesAReleaseBetweenItsReadAndItsWatch(t *testing.T) {
	for read := range int64(5) {
		t.Run(fmt.Sprint("read ", read+1), func(t *testing.T) {
			virtualTime(t, func(t *testing.T, env *testEnv) {
				list := backupList(noTask, "0 3 * * *", "wiki")
				holder := env.openDirectly()
				must(0, must(holder.ScheduleSet("backups")).Update(list))
				time.Sleep(20 * time.Second)
				var readsLeft atomic.Int64
				store, closed := closingDuringARead(env, holder, "backups.wiki", &readsLeft)
				c := must(env.open(t.Context(), store))
				defer c.Close(context.Background())
				set := must(c.ScheduleSet("backups"))
				must(0, set.Update(list))
				time.Sleep(20 * time.Second)
				readsLeft.Store(read + 1)
				must(0, set.Update(nil))
				<-closed
				time.Sleep(time.Second)
				found := must(jobs.New(env.store, simba.WithClock(env.clock)).List(t.Context(), "backups.wiki"))
				if state := fmt.Sprint(found[0].State); state != "removed" {
					t.Errorf("a second after its last holder has exited, the job is %s", state)
				}
			})
		})
	}
}

// The store watches the newcomer's seat already, for an observer. The roll call reads it again.
func TestGroupSeesAReleaseBetweenItsReadAndItsWatch(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		newcomer := env.openDirectly()
		var readsLeft atomic.Int64
		store, closed := closingDuringARead(env, newcomer, "g:1.v2", &readsLeft)
		c := must(env.open(t.Context(), store))
		defer c.Close(context.Background())
		go func() {
			for range c.Observe(t.Context(), "g:member:1") {
			}
		}()
		g := must(c.Share("g", 2, forEachPartition(longTask)))
		time.Sleep(lease)
		readsLeft.Store(1)
		must(newcomer.Share("g", 2, forEachPartition(longTask)))
		<-closed
		time.Sleep(1100 * time.Millisecond)
		if n := g.Snapshot().Members; n != 1 {
			t.Errorf("a second after the newcomer has left, the member counts %d members", n)
		}
	})
}
