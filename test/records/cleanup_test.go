package records_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/schedule/jobs"
)

// keepFor completes one key of name, or fails it with err.
func keepFor(t *testing.T, c *simba.Client, name string, keep time.Duration, err error) {
	t.Helper()
	_, got := c.OnceWith(t.Context(), name, "k", simba.OnceOptions{Keep: keep},
		func(context.Context, *simba.Term) error { return err })
	if !errors.Is(got, err) {
		t.Fatalf("got %v, want %v", got, err)
	}
}

// hasNote reports whether the store has anything for a lease, even the version of an empty note.
func (s *store) hasNote(t *testing.T, lease string) bool {
	entries, err := s.ReadNotes(t.Context(), []string{lease})
	must(t, err)
	return entries[0].Note.Version > 0
}

func TestNamesWithExpiredKeysLeaveNothing(t *testing.T) {
	for name, restart := range map[string]bool{"the same client": false, "an idle client": true} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s, long := newStore(), simba.WithLease(time.Hour)
				c := s.link(0).open(t, long)
				for order := range 250 {
					keepFor(t, c, fmt.Sprint("order-", order), time.Hour, nil)
				}
				keepFor(t, c, strings.Repeat("n", backend.MaxName), time.Hour, nil)
				if restart {
					must(t, c.Close(t.Context()))
					s.link(0).open(t, long)
				}
				time.Sleep(7 * time.Hour)
				synctest.Wait()
				if n := s.model.StoredNotes(); n > 0 {
					t.Errorf("the store has %d notes", n)
				}
			})
		})
	}
}

func TestShortLivedClientsRemoveObsoleteSummaries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStore()
		for order := range 200 {
			c := s.link(time.Millisecond).open(t)
			keepFor(t, c, fmt.Sprint("order-", order), time.Minute, nil)
			must(t, c.Close(t.Context()))
			time.Sleep(time.Minute)
		}
		synctest.Wait()
		if n := s.model.StoredNotes(); n > 50 {
			t.Errorf("the store has %d notes after 200 names", n)
		}
	})
}

func TestCleanupKeepsWhatOperatorsStillNeed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStore()
		c := s.link(0).open(t, simba.WithLease(time.Hour))
		for _, name := range []string{"failed", "paused", "resumed", "scheduled", "plain", "longer"} {
			keepFor(t, c, name, time.Second, nil)
		}
		keepFor(t, c, "recovered", time.Second, errBroken)
		time.Sleep(time.Minute)
		keepFor(t, c, "recovered", time.Second, nil)
		keepFor(t, c, "failed", time.Second, errBroken)
		keepFor(t, c, "plain", 0, nil)
		keepFor(t, c, "longer", keep, nil)
		other := s.link(0).open(t)
		_, err := other.Schedule("scheduled", simba.Rate(time.Hour), succeed, simba.Durable())
		must(t, err)
		time.Sleep(time.Minute)
		for _, name := range []string{"paused", "resumed", "scheduled"} {
			s.pause(t, name)
		}
		for _, name := range []string{"resumed", "scheduled"} {
			_, err := s.operator().Resume(t.Context(), name, jobs.ResumeOptions{})
			must(t, err)
		}
		must(t, other.Close(t.Context()))
		time.Sleep(3 * time.Hour)
		for name, want := range map[string][2]bool{ // the summary and the control
			"failed": {true, false}, "plain": {true, false}, "longer": {true, false}, "paused": {true, true},
			"scheduled": {false, true}, "resumed": {false, false}, "recovered": {false, false},
		} {
			if got := [2]bool{s.hasNote(t, job.SummaryName(name)), s.hasNote(t, job.ControlName(name))}; got != want {
				t.Errorf("%s: the store has its summary and its control: %v, want %v", name, got, want)
			}
		}
	})
}
