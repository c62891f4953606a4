package purge_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/internal/testkit/teststore"
	"github.com/simba-go/simba/schedule/jobs"
)

func TestRecordsGoAfterThirtyDays(t *testing.T) {
	simulate(t, func(c *cluster) {
		c.run(c.daily("a"), c.daily("b"), c.entry("c", "@never"))
		c.run(c.daily("a"))
		time.Sleep(29 * day)
		c.start(c.daily("a"))
		c.start(c.daily("a"))
		time.Sleep(20 * time.Hour)
		c.wantRecords("a a/runs b b/runs c c/runs")
		time.Sleep(day)
		c.wantRecords("a a/runs")
	})
}

func TestLongRateKeepsItsRecordsUntilItsNextTick(t *testing.T) {
	simulate(t, func(c *cluster) {
		e := c.daily("a")
		e.When = simba.Rate(90 * day)
		c.expire(e)
		c.run()
		c.run(e)
		c.wantRuns(1)
		c.run()
		time.Sleep(2 * month)
		c.run()
		c.wantRecords("")
	})
}

func TestOneSearchADayFollowsDeletions(t *testing.T) {
	simulate(t, func(c *cluster) {
		var lists atomic.Int64
		listsInADay := func() int64 {
			c.hook = teststore.Before(func(_ context.Context, call *teststore.Call) error {
				if call.Method == "ListNotes" {
					lists.Add(1)
				}
				return nil
			})
			defer c.start().close()
			time.Sleep(round)
			lists.Store(0)
			time.Sleep(day)
			return lists.Load()
		}
		usual := listsInADay()
		c.expire(c.daily("a"), c.daily("b"))
		if got := listsInADay(); got != usual {
			c.Errorf("got %d lists in the day after deletions, want %d as before", got, usual)
		}
	})
}

func TestRecordsOfManyEntriesWithLongNamesGo(t *testing.T) {
	simulate(t, func(c *cluster) {
		var list []simba.ScheduleEntry
		for i := range 130 { // more than a page
			list = append(list, c.daily(fmt.Sprint(strings.Repeat("x", 120), i)))
		}
		p := c.start(list...)
		time.Sleep(time.Second)
		p.close()
		c.expire()
		c.run()
		c.wantRecords("")
	})
}

func TestMonthsWithoutAProcessAndThenAnEmptyListLoseNothing(t *testing.T) {
	simulate(t, func(c *cluster) {
		c.forbidDeletions()
		list := []simba.ScheduleEntry{c.daily("a"), c.entry("b", "@never")}
		c.run(list...)
		time.Sleep(4 * month)
		p := c.start()
		time.Sleep(45 * time.Minute)
		c.check(p.Update(list))
		time.Sleep(round)
		c.wantRuns(2) // one makes up for the months
		p.close()
		time.Sleep(4 * month)
		c.run()
	})
}

func TestEntryWithAnOldMarkLosesNothingIfAProcessHasIt(t *testing.T) {
	for name, story := range map[string]func(*cluster){
		"no list yet": func(c *cluster) { c.connect() },
		"a late list": func(c *cluster) {
			p := c.start()
			time.Sleep(80 * time.Minute)
			c.check(p.Update([]simba.ScheduleEntry{c.daily("a")}))
		},
		"a late process that does not stay": func(c *cluster) {
			c.start()
			time.Sleep(time.Hour)
			p := c.start(c.entry("a", "@never"))
			time.Sleep(time.Minute)
			p.close()
		},
		"an invalid entry": func(c *cluster) {
			c.start()
			time.Sleep(20 * time.Minute)
			_ = c.connect().Update([]simba.ScheduleEntry{c.entry("a", "invalid")})
		},
		"an initial delay": func(c *cluster) {
			c.start()
			e := c.daily("a")
			e.Options = []simba.ScheduleOption{simba.InitialDelay(day)}
			c.start(e)
		},
		"a holder that writes nothing": func(c *cluster) {
			c.start()
			_, err := c.connect().client.Lock(c.Context(), "shop.a")
			c.check(err)
		},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(c *cluster) {
				c.expire(c.daily("a"))
				c.forbidDeletions()
				story(c)
				time.Sleep(2 * round)
				c.wantRecords("a a/runs")
			})
		})
	}
}

// The process with the entries renews no mark, because it cannot list notes.
func TestProcessesWithDifferentListsLoseNothing(t *testing.T) {
	simulate(t, func(c *cluster) {
		list := []simba.ScheduleEntry{c.daily("a"), c.entry("b", "@never")}
		c.expire(list...)
		c.forbidDeletions()
		c.start()
		c.hook = teststore.Before(func(_ context.Context, call *teststore.Call) error {
			if call.Method == "ListNotes" {
				return errors.New("refused")
			}
			return nil
		})
		p := c.start(list...)
		time.Sleep(day)
		p.close()
		time.Sleep(2 * day)
		c.wantRuns(2)
	})
}

func TestEntryThatReturnsHasTheSameRunsWhereverItsDeletionHasStopped(t *testing.T) {
	for allowed, left := range []string{"a a/runs", "a/runs", ""} {
		for _, returns := range []bool{false, true} {
			simulate(t, func(c *cluster) {
				c.expire(c.daily("a"))
				var deletions atomic.Int64
				c.hook = teststore.Before(func(_ context.Context, call *teststore.Call) error {
					if deletes(call) && deletions.Add(1) == int64(allowed)+1 {
						return errors.New("the network is down")
					}
					return nil
				})
				p := c.start()
				time.Sleep(round)
				c.wantRecords(left)
				if !returns {
					time.Sleep(round)
					c.wantRecords("")
					return
				}
				c.check(p.Update([]simba.ScheduleEntry{c.daily("a")}))
				time.Sleep(round)
				c.wantRuns(1)
				time.Sleep(day)
				c.wantRuns(2)
			})
		}
	}
}

func TestEntryThatReturnsBetweenTheReadAndTheLockLosesNothing(t *testing.T) {
	simulate(t, func(c *cluster) {
		c.expire(c.daily("a"))
		locking, returned := make(chan struct{}), make(chan struct{})
		c.hook = teststore.Before(func(_ context.Context, call *teststore.Call) error {
			if call.Method == "Acquire" && slices.Contains(call.Names, "shop.a") {
				close(locking)
				<-returned
			}
			return nil
		})
		c.start()
		select {
		case <-locking:
		case <-time.After(round):
			c.Fatal("no deletion has begun")
		}
		c.hook = nil
		p := c.start(c.daily("a"))
		time.Sleep(time.Second)
		p.close()
		close(returned)
		time.Sleep(round)
		c.wantRecords("a a/runs")
	})
}

func TestJobIsNotOverdueDuringItsDeletion(t *testing.T) {
	simulate(t, func(c *cluster) {
		c.expire(c.daily("a"))
		c.hook = teststore.Before(func(ctx context.Context, call *teststore.Call) error {
			if deletes(call) {
				if list, err := c.operator.List(ctx); err != nil || len(list) > 0 {
					c.Errorf("got the jobs %+v, %v; want none", list, err)
				}
			}
			return nil
		})
		c.run()
		c.wantRecords("")
	})
}

func TestCheckpointStaysUntilItIsForgotten(t *testing.T) {
	simulate(t, func(c *cluster) {
		saving := func(name, value string) simba.ScheduleEntry {
			e := c.daily(name)
			e.Func = func(ctx context.Context, t *simba.Term) error { return t.SaveCheckpoint(ctx, []byte(value)) }
			return e
		}
		c.expire(saving("a", "41"), saving("cleared", ""))
		c.run()
		c.check(c.connect().client.WithLock(c.Context(), "shop.a", func(ctx context.Context, t *simba.Term) error {
			value, err := t.LoadCheckpoint(ctx)
			if string(value) != "41" {
				c.Errorf("got the checkpoint %q, want 41", value)
			}
			return err
		}))
		_, err := c.operator.Forget(c.Context(), "shop.a", jobs.ForgetOptions{})
		c.check(err)
		c.wantRecords("")
	})
}

func TestPauseStaysUntilItIsForgotten(t *testing.T) {
	simulate(t, func(c *cluster) {
		c.run(c.daily("a"), c.daily("ended"))
		for name, length := range map[string]time.Duration{"shop.a": 0, "shop.ended": day} {
			_, err := c.operator.Pause(c.Context(), name, jobs.PauseOptions{For: length})
			c.check(err)
		}
		c.expire()
		c.run()
		c.wantRecords("a a/control a/runs")
		p := c.start(c.daily("a"))
		time.Sleep(day)
		c.wantRuns(2)
		if j := c.job("a"); j.State != jobs.Paused {
			c.Errorf("got %+v, want a paused job", j)
		}
		p.close()
		_, err := c.operator.Forget(c.Context(), "shop.a", jobs.ForgetOptions{})
		c.check(err)
		c.wantRecords("")
	})
}
