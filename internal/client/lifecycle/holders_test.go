package lifecycle_test

import (
	"slices"
	"testing"
	"time"

	"github.com/simba-go/simba/internal/client/lifecycle"
	"github.com/simba-go/simba/term"
)

func TestCloseWaitsForTheHolderOfALock(t *testing.T) {
	for _, tt := range []struct {
		name               string
		isTool             bool
		deadline, function time.Duration // the function returns after that time
		releases           time.Duration // when the program does that; zero if never
		waitEnds           time.Duration
		isReported         bool
	}{
		{name: "it releases the lock in time", releases: s, waitEnds: s},
		{name: "it keeps the lock", waitEnds: releaseWait, isReported: true},
		{name: "a near deadline keeps a quarter", deadline: 2 * s, waitEnds: 2 * s / 4 * 3, isReported: true},
		{name: "the deadline has just passed", deadline: 2 * s, function: 2 * s, waitEnds: 2*s + releaseWait, isReported: true},
		{name: "the client is a tool", isTool: true},
	} {
		run(t, tt.name, func(t *testing.T, c *client) {
			c.isTool = tt.isTool
			c.add(t.Context(), &resource{phase: lifecycle.Cancel, takes: tt.function})
			lock := c.lock(t.Context())
			if tt.releases > 0 {
				time.AfterFunc(tt.releases, lock.end)
			}
			locksEnded := c.whenDone(c.LocksEnded)
			c.close(tt.deadline)
			c.wantTime("the wait ends", locksEnded(), tt.waitEnds)
			c.sleepUntil(lease)
			if got := c.LastProgress(); !tt.isTool && !got.Equal(c.began.Add(tt.waitEnds)) {
				t.Errorf("the last progress was at %v, want the end of the wait", got)
			}
			var want [][]*term.Term
			if tt.isReported {
				want = append(want, lock.Terms())
			}
			c.mu.Lock()
			defer c.mu.Unlock()
			if !slices.EqualFunc(c.notReleased, want, slices.Equal) {
				t.Errorf("got the reports %v, want %v", c.notReleased, want)
			}
		})
	}
}

func TestHolderLearnsHowLongCloseWaits(t *testing.T) {
	run(t, "", func(t *testing.T, c *client) {
		lock := c.lock(t.Context())
		c.close(0)
		<-lock.context().Done()
		if got := c.Remaining(lock.term); got != releaseWait {
			t.Errorf("the term has %v left, want %v", got, releaseWait)
		}
	})
}

func TestOnlyWorkThatEndsDuringCloseIsProgress(t *testing.T) {
	run(t, "", func(t *testing.T, c *client) {
		c.NoteProgress()
		c.close(0)
		if got := c.LastProgress(); !got.IsZero() {
			t.Errorf("a client without work has made progress at %v", got)
		}
	})
}

func TestWaitForAFunctionEndsWhenItReturns(t *testing.T) {
	run(t, "", func(t *testing.T, c *client) {
		held := c.newTerm(never)
		term.BeginWork(held, 1)
		c.close(0)
		time.AfterFunc(s, c.NoteProgress) // different work
		time.AfterFunc(2*s, func() {
			term.EndWork(held)
			c.NoteProgress()
		})
		time.AfterFunc(lease, func() { term.End(held, term.Stopped) })
		c.AwaitReturn(t.Context(), held)
		c.wantTime("the wait ends", time.Since(c.began), 2*s)
	})
}
