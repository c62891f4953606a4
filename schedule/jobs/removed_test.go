package jobs_test

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/testkit/teststore"
	"github.com/simba-go/simba/schedule/jobs"
)

// shop is three replicas of a set, whose rounds are about a minute apart.
type shop struct {
	clients []*simba.Client
	sets    []*simba.ScheduleSet
	entries []simba.ScheduleEntry
}

func (f *fleet) startShop() *shop {
	store := f.distantStore(5 * time.Millisecond)
	s := &shop{}
	for i := range 12 {
		s.entries = append(s.entries, simba.ScheduleEntry{Name: fmt.Sprint("tenant", i), When: simba.Rate(5 * time.Second), Func: lasts(time.Second)})
	}
	for _, label := range []string{"a", "b", "c"} {
		c := must(simba.Open(ctx, store, append(options(label), simba.WithLease(3*time.Minute))...))
		s.clients, s.sets = append(s.clients, c), append(s.sets, must(c.ScheduleSet("shop")))
	}
	f.t.Cleanup(s.close)
	s.update(s.entries)
	time.Sleep(2 * time.Minute)
	return s
}

func (s *shop) update(entries []simba.ScheduleEntry) {
	for _, set := range s.sets {
		must(0, set.Update(entries))
	}
}

func (s *shop) close() {
	var closing sync.WaitGroup
	for _, c := range s.clients {
		closing.Go(func() { must(0, c.Close(ctx)) })
	}
	closing.Wait()
	time.Sleep(time.Minute) // the last calls end, and each job is due
}

// The removals fall into different parts of the rounds and of the runs.
func TestRemovedJobDoesNotBecomeOverdue(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		s := f.startShop()
		for i, removed := range s.entries {
			s.update(s.entries[i+1:])
			time.Sleep(7 * time.Second)
			f.wantState("shop."+removed.Name, jobs.Removed)
		}
	})
}

func TestCloseAfterARemovalMarksOnlyTheRemovedJobs(t *testing.T) {
	for _, gap := range []time.Duration{0, 12 * time.Millisecond, 50 * time.Millisecond} {
		inFleet(t, func(t *testing.T, f *fleet) {
			s := f.startShop()
			time.Sleep(2 * time.Second) // between two runs
			s.update(s.entries[:2])
			time.Sleep(gap)
			s.close()
			f.wantAttention("shop.tenant0", "shop.tenant1")
		})
	}
}

// As in a deployment, the last replica with the old list exits without ever seeing the new one.
func TestJobIsMarkedWhenItsLastReplicaExits(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		s := f.startShop()
		for _, set := range s.sets[1:] {
			must(0, set.Update(s.entries[:2]))
		}
		time.Sleep(2 * time.Second)
		must(0, s.clients[0].Close(ctx))
		time.Sleep(time.Second)
		for _, removed := range s.entries[2:] {
			f.wantState("shop."+removed.Name, jobs.Removed)
		}
	})
}

func TestSetEndsItsWatchOfARemovedJob(t *testing.T) {
	for _, stops := range []bool{false, true} {
		inFleet(t, func(t *testing.T, f *fleet) {
			s, watched := f.startShop(), backend.NewNameSet()
			store := teststore.Observe(f.store, func(msg actor.Message) {
				if m, ok := msg.(*backend.WatchRequest); ok {
					watched.Update(m.Add, m.Remove)
				}
			})
			c := must(simba.Open(ctx, store, options("d")...))
			defer c.Close(ctx)
			set := must(c.ScheduleSet("shop"))
			must(0, set.Update(s.entries))
			must(0, set.Update(s.entries[1:]))
			time.Sleep(time.Minute)
			if !watched.Has("shop.tenant0") {
				t.Fatal("the job is not watched while other replicas list it")
			}
			if stops {
				must(0, set.Stop(ctx))
			} else {
				s.update(s.entries[1:])
			}
			time.Sleep(time.Minute)
			if watched.Has("shop.tenant0") {
				t.Errorf("the job is still watched; the set has stopped: %t", stops)
			}
		})
	}
}

func TestCloseWaitsBrieflyForTheMarkOfARemovedJob(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		c, hang := f.openWithHangingWrites()
		set := must(c.ScheduleSet("shop"))
		must(0, set.Update([]simba.ScheduleEntry{{Name: "tenant", When: simba.Rate(time.Hour), Func: lasts(time.Second)}}))
		time.Sleep(time.Minute)
		hang.Store(true)
		must(0, set.Update(nil))
		wantBriefWait(t, c.Close)
	})
}

func TestLeaveWaitsBrieflyForItsMark(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		c, hang := f.openWithHangingWrites()
		defer c.Close(ctx)
		group := must(c.Share("orders", 1, consumeForever))
		time.Sleep(time.Minute)
		hang.Store(true)
		wantBriefWait(t, group.Leave)
	})
}

// openWithHangingWrites returns a client whose writes of notes get no answer while hang is set.
func (f *fleet) openWithHangingWrites() (c *simba.Client, hang *atomic.Bool) {
	hang = new(atomic.Bool)
	store := teststore.Filter(f.store, func(msg actor.Message) bool {
		switch msg.(type) {
		case *backend.NoteRequest, *backend.WriteNotesRequest:
			return !hang.Load()
		}
		return true
	})
	return must(simba.Open(ctx, store, append(options("a"), simba.WithLease(3*time.Minute))...)), hang
}

func wantBriefWait(t *testing.T, call func(context.Context) error) {
	began := time.Now()
	must(0, call(ctx))
	if took := time.Since(began); took < time.Second || took > 2*time.Second {
		t.Errorf("the call has taken %v, want 1s to 2s", took)
	}
}
