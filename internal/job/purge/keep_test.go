package purge_test

// This file has the cases in which one rule alone keeps the records of a job.

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/testkit/teststore"
	"github.com/simba-go/simba/schedule/jobs"
)

// listInvalid gives p the entry "a" in a form that it cannot lead, so no lease protects the job.
func (c *cluster) listInvalid(p process) {
	if p.Update([]simba.ScheduleEntry{c.entry("a", "invalid")}) == nil {
		c.Fatal("the entry is valid")
	}
}

func TestTimedPauseKeepsTheRecordsUntilItEnds(t *testing.T) {
	simulate(t, func(c *cluster) {
		c.run(c.daily("a"))
		_, err := c.operator.Pause(c.Context(), "shop.a", jobs.PauseOptions{For: 40 * day})
		c.check(err)
		c.expire()
		c.run()
		c.wantRecords("a a/control a/runs")
		time.Sleep(9 * day)
		c.run()
		c.wantRecords("")
	})
}

func TestMarkIsRenewedLongBeforeItExpires(t *testing.T) {
	simulate(t, func(c *cluster) {
		c.run(c.daily("a"))
		c.run()
		time.Sleep(16 * day)
		p := c.connect()
		c.listInvalid(p)
		time.Sleep(round)
		p.close()
		time.Sleep(16 * day)
		c.run()
		c.wantRecords("a a/runs")
	})
}

func TestMarkThatExpiresAfterTheSearchWaitsForTheNextOne(t *testing.T) {
	simulate(t, func(c *cluster) {
		c.run(c.daily("a"))
		c.run()
		time.Sleep(30*day - round - time.Hour)
		c.run()
		c.wantRecords("a a/runs")
	})
}

func TestEntryThatIsListedDuringTheGraceKeepsItsRecords(t *testing.T) {
	simulate(t, func(c *cluster) {
		c.expire(c.daily("a"))
		p := c.start()
		time.Sleep(time.Hour)
		c.listInvalid(p)
		time.Sleep(time.Hour)
		c.wantRecords("a a/runs")
	})
}

func TestFailedRenewalIsRepeatedWithinTheGraceOfOthers(t *testing.T) {
	simulate(t, func(c *cluster) {
		c.expire(c.daily("a"), c.daily("b"))
		c.start()
		var hasFailed atomic.Bool
		c.hook = teststore.Before(func(_ context.Context, call *teststore.Call) error {
			if len(call.Writes) > 0 && call.Writes[0].Lease.Name == job.RunsName("shop.a") && !hasFailed.Swap(true) {
				return errors.New("refused")
			}
			return nil
		})
		c.listInvalid(c.connect())
		time.Sleep(round)
		c.wantLines(1, failedLine)
		c.wantRecords("a a/runs")
	})
}

func TestRefusedDeletionKeepsTheRunRecord(t *testing.T) {
	for _, spoil := range []func(*backend.NoteWrite){
		func(w *backend.NoteWrite) { w.Lease.Token-- },
		func(w *backend.NoteWrite) { w.Note.Version-- },
	} {
		simulate(t, func(c *cluster) {
			c.expire(c.daily("a"))
			c.hook = teststore.Before(func(_ context.Context, call *teststore.Call) error {
				if deletes(call) && call.Writes[0].Lease.Name == "shop.a" {
					call.Writes = slices.Clone(call.Writes)
					spoil(&call.Writes[0])
				}
				return nil
			})
			c.run()
			c.wantRecords("a a/runs")
		})
	}
}

// The pause changes none of the notes that the first read has found, so no version refuses a write.
func TestPauseBetweenTheReadAndTheLockKeepsTheRecords(t *testing.T) {
	simulate(t, func(c *cluster) {
		c.expire(c.daily("a"))
		c.hook = teststore.Before(func(ctx context.Context, call *teststore.Call) error {
			if call.Method == "Acquire" && slices.Contains(call.Names, "shop.a") {
				if _, err := c.operator.Pause(ctx, "shop.a", jobs.PauseOptions{}); err != nil {
					c.Error(err)
				}
			}
			return nil
		})
		c.run()
		c.wantRecords("a a/control a/runs")
	})
}
