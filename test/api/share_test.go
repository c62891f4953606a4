package api_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend"
)

// partitionLog records which member runs the task of each partition, and fails the test if two do.
type partitionLog struct {
	t      *testing.T
	mu     sync.Mutex
	runsAt map[int]string
	starts int
}

func (l *partitionLog) task(member string) simba.PartitionFunc {
	return func(ctx context.Context, partition int, t *simba.Term) error {
		l.mu.Lock()
		if other := l.runsAt[partition]; other != "" {
			l.t.Errorf("partition %d runs at %s and %s", partition, other, member)
		}
		l.runsAt[partition] = member
		l.starts++
		l.mu.Unlock()
		<-ctx.Done()
		time.Sleep(100 * time.Millisecond) // to finish the work
		l.mu.Lock()
		delete(l.runsAt, partition)
		l.mu.Unlock()
		return nil
	}
}

func (l *partitionLog) counts(members ...string) (counts []int) {
	synctest.Wait()
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, m := range members {
		n := 0
		for _, at := range l.runsAt {
			if at == m {
				n++
			}
		}
		counts = append(counts, n)
	}
	return counts
}

func (l *partitionLog) expect(when string, counts []int, members ...string) {
	l.t.Helper()
	if got := l.counts(members...); !slices.Equal(got, counts) {
		l.t.Errorf("%s: members %v run %v partitions, want %v", when, members, got, counts)
	}
}

func TestShare(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		log := &partitionLog{t: t, runsAt: make(map[int]string)}
		a, b, c := env.start(), env.start(), env.start()
		ga := must(a.Share("jobs", 9, log.task("a")))
		gb := must(b.Share("jobs", 9, log.task("b")))
		time.Sleep(lease)
		if got := log.counts("a", "b"); got[0]+got[1] != 9 || got[0] < 4 || got[1] < 4 {
			t.Errorf("two members run %v partitions, want 4 and 5", got)
		}
		log.starts = 0
		gc := must(c.Share("jobs", 9, log.task("c")))
		time.Sleep(3 * time.Second)
		log.expect("a third one", []int{3, 3, 3}, "a", "b", "c")
		if log.starts != 3 {
			t.Errorf("%d partitions moved for a new member, want 3", log.starts)
		}
		if s := gc.Snapshot(); s.State != simba.GroupJoined || s.Members != 3 || len(s.Owned) != 3 || !slices.Equal(s.Owned, s.Wanted) {
			t.Errorf("the snapshot is %+v", s)
		}
		if s := c.Snapshot().Groups; len(s) != 1 || s[0].Name != "jobs" {
			t.Errorf("the snapshot of the client has the groups %+v", s)
		}
		if err := ga.Leave(t.Context()); err != nil {
			t.Error(err)
		}
		if s := ga.Snapshot(); s.State != simba.GroupLeft || len(s.Wanted) != 0 {
			t.Errorf("after Leave, the snapshot is %+v", s)
		}
		log.expect("after a has left", []int{0}, "a")
		time.Sleep(time.Second)
		log.expect("after a has left", []int{5, 4}, "b", "c")
		b.store.inject(fail)
		time.Sleep(lease + 2*time.Second)
		log.expect("after the session of b has expired", []int{0, 9}, "b", "c")
		b.store.heal()
		time.Sleep(interval + 3*time.Second)
		log.expect("after b has a new session", []int{4, 5}, "b", "c")
		if s := gb.Snapshot(); s.State != simba.GroupJoined {
			t.Errorf("b is %v", s.State)
		}
	})
}

// Leaving and closing work from within the task of a partition, and while the group balances.
func TestLeaveFromWithin(t *testing.T) {
	for _, call := range []string{"Leave", "Close"} {
		t.Run(call, func(t *testing.T) {
			virtualTime(t, func(t *testing.T, env *testEnv) {
				a, b := env.start(), env.start()
				log := &partitionLog{t: t, runsAt: make(map[int]string)}
				group := make(chan *simba.Group, 1)
				g := must(a.Share("jobs", 4, func(ctx context.Context, partition int, _ *simba.Term) error {
					if partition == 2 {
						g := <-group
						time.Sleep(lease / 2) // the other member balances now
						if call == "Leave" {
							return g.Leave(ctx)
						}
						return a.Close(ctx)
					}
					return log.task("a")(ctx, partition, nil)
				}))
				group <- g
				time.Sleep(lease/2 - 100*time.Millisecond)
				must(b.Share("jobs", 4, log.task("b")))
				<-g.Done()
				time.Sleep(3 * time.Second)
				log.expect("after a has left", []int{0, 4}, "a", "b")
			})
		})
	}
}

// With fewer partitions than members, the others stand by. A single member owns all partitions.
func TestShareWithFewPartitions(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		log := &partitionLog{t: t, runsAt: make(map[int]string)}
		a, b, c := env.start(), env.start(), env.start()
		ga := must(a.Share("jobs", 1, log.task("a")))
		time.Sleep(2 * time.Second)
		log.expect("with one member", []int{1}, "a")
		gb := must(b.Share("jobs", 1, log.task("b")))
		gc := must(c.Share("jobs", 1, log.task("c")))
		time.Sleep(lease)
		log.expect("with two stand-bys", []int{1, 0, 0}, "a", "b", "c")
		if s := gb.Snapshot(); s.State != simba.GroupJoined || s.Members != 3 || len(s.Wanted) != 0 {
			t.Errorf("a stand-by has the snapshot %+v", s)
		}
		if err := ga.Leave(t.Context()); err != nil {
			t.Error(err)
		}
		time.Sleep(time.Second)
		if n := log.counts("b", "c"); n[0]+n[1] != 1 {
			t.Errorf("after the owner has left, the stand-bys run %v partitions", n)
		}
		for _, g := range []*simba.Group{gb, gc} {
			if err := g.Leave(t.Context()); err != nil {
				t.Error(err)
			}
		}
		log.expect("after all have left", []int{0, 0, 0}, "a", "b", "c")
	})
}

// The task of a partition may join another group, and join its own group again after it has left.
func TestJoinFromWithin(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		a := env.start()
		log := &partitionLog{t: t, runsAt: make(map[int]string)}
		group := make(chan *simba.Group, 1)
		g := must(a.Share("jobs", 2, func(ctx context.Context, partition int, _ *simba.Term) error {
			if partition == 0 {
				must(a.Share("others", 3, log.task("others")))
				if err := (<-group).Leave(ctx); err != nil {
					t.Error(err)
				}
				must(a.Share("jobs", 2, func(ctx context.Context, partition int, t *simba.Term) error {
					return log.task("again")(ctx, 3+partition, t)
				}))
			}
			<-ctx.Done()
			return nil
		}))
		group <- g
		<-g.Done()
		time.Sleep(lease)
		log.expect("after the task has joined", []int{3, 2}, "others", "again")
	})
}

// Schedules of a group spread over its members.
func TestShareSchedules(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		var mu sync.Mutex
		runs := make(map[string]int)
		for _, m := range []string{"a", "b"} {
			must(env.start().Share("jobs", 4, func(context.Context, int, *simba.Term) error {
				mu.Lock()
				defer mu.Unlock()
				runs[m]++
				return nil
			}, simba.OnSchedule(simba.Rate(time.Minute))))
		}
		time.Sleep(10*time.Minute + lease)
		mu.Lock()
		defer mu.Unlock()
		if runs["a"] < 20 || runs["b"] < 20 || runs["a"]+runs["b"] > 48 {
			t.Errorf("in 10 minutes, the members had %v runs, want 20 each", runs)
		}
	})
}

func TestShareRefusesInvalidArguments(t *testing.T) {
	env := realTime(t)
	c := env.start()
	task := func(context.Context, int, *simba.Term) error { return nil }
	for want, share := range map[string]func() (*simba.Group, error){
		`invalid name "a b"`:          func() (*simba.Group, error) { return c.Share("a b", 4, task) },
		`ends with ":member"`:         func() (*simba.Group, error) { return c.Share("g:member", 4, task) },
		"0 partitions; want 1":        func() (*simba.Group, error) { return c.Share("g", 0, task) },
		"function for its partitions": func() (*simba.Group, error) { return c.Share("g", 4, nil) },
		"option 1 of 1":               func() (*simba.Group, error) { return c.Share("g", 4, task, nil) },
		"weight 0":                    func() (*simba.Group, error) { return c.Share("g", 4, task, simba.Weight(0)) },
		"the policy stop":             func() (*simba.Group, error) { return c.Share("g", 4, task, simba.OnReturn(simba.Stop)) },
		"use Every":                   func() (*simba.Group, error) { return c.Share("g", 4, task, simba.OnSchedule(simba.When{})) },
	} {
		if g, err := share(); g != nil || err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, %v; want an error with %q", g, err, want)
		}
	}
}

// Partitions of the old number and of the new one cover the same work, so none of them run at the same time.
func TestResizeDoesNotOverlap(t *testing.T) {
	for how, size := range map[string]struct{ old, new int }{
		"the old member leaves":                 {2, 4},
		"the old member is cut off for a while": {4, 2},
	} {
		t.Run(how, func(t *testing.T) {
			virtualTime(t, func(t *testing.T, env *testEnv) {
				var mu sync.Mutex
				running := make(map[string]int) // tasks of each member
				task := func(member, other string) simba.PartitionFunc {
					return func(ctx context.Context, partition int, _ *simba.Term) error {
						mu.Lock()
						defer mu.Unlock()
						if running[other] > 0 {
							t.Errorf("%s starts partition %d while %d partitions run at %s", member, partition, running[other], other)
						}
						running[member]++
						mu.Unlock()
						<-ctx.Done()
						if errors.Is(context.Cause(ctx), simba.ErrHandover) {
							time.Sleep(2 * interval) // to finish the work
						}
						mu.Lock()
						running[member]--
						return nil
					}
				}
				a, b := env.start(), env.start()
				old := must(a.Share("jobs", size.old, task("old", "new")))
				time.Sleep(lease)
				must(b.Share("jobs", size.new, task("new", "old"), simba.AwaitResize()))
				time.Sleep(time.Second)
				if how == "the old member leaves" {
					old.Leave(t.Context())
				} else {
					a.store.inject(fail)
					time.Sleep(2 * lease)
					a.store.heal()
					time.Sleep(lease)
					if _, waits := errors.AsType[*simba.GroupSizeError](old.Err()); !waits {
						t.Errorf("the error of the old member is %v", old.Err())
					}
				}
				time.Sleep(lease)
				mu.Lock()
				defer mu.Unlock()
				if running["old"] != 0 || running["new"] != size.new {
					t.Errorf("at the end, %v partitions run", running)
				}
			})
		})
	}
}

// A member that got another seat after an outage still tells the others that it has reached its limit.
func TestLimitWithAnotherSeat(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		log := &partitionLog{t: t, runsAt: make(map[int]string)}
		other, a, b := env.start(), env.start(), env.start()
		full := must(other.Lock(t.Context(), "jobs:full:0")) // a waits for it
		must(a.Share("jobs", 9, log.task("a"), simba.MaxPartitions(2)))
		time.Sleep(lease)
		a.store.inject(fail)
		time.Sleep(2 * lease)
		seat := must(other.Lock(t.Context(), "jobs:member:0"))
		a.store.heal()
		time.Sleep(lease)
		full.Release(t.Context())
		must(b.Share("jobs", 9, log.task("b")))
		time.Sleep(lease)
		seat.Release(t.Context())
		time.Sleep(lease)
		log.expect("at the end", []int{2, 7}, "a", "b")
	})
}

// Some stores delete a note that was not written for a long time. So each process that joins writes the number of
// partitions again. If it is missing nevertheless, a new process waits until the group is empty.
func TestNumberOfPartitionsIsKept(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		log := &partitionLog{t: t, runsAt: make(map[int]string)}
		other, a, b := env.start(), env.start(), env.start()
		seat := must(other.Lock(t.Context(), "jobs:member:0"))
		g := must(a.Share("jobs", 2, log.task("a")))
		time.Sleep(lease)
		if s := g.Snapshot(); s.State != simba.GroupJoining || s.LastErr == nil || !strings.Contains(s.LastErr.Error(), "the store has lost") {
			t.Errorf("without the number of partitions, the snapshot is %+v", s)
		}
		seat.Release(t.Context())
		time.Sleep(lease)
		log.expect("when the seats are free", []int{2}, "a")
		version := func() uint64 {
			l := must(other.Lock(t.Context(), "jobs:join"))
			defer l.Release(t.Context())
			note, held, err := env.store.PutNote(t.Context(), l.Session(), backend.Lease{Name: "jobs:join", Token: l.Token()}, backend.Note{})
			if err != nil || !held || note.Text != "partitions 2" {
				t.Errorf("the note is %+v, %v, %v", note, held, err)
			}
			return note.Version
		}
		before := version()
		must(b.Share("jobs", 2, log.task("b")))
		time.Sleep(lease)
		if after := version(); after <= before {
			t.Errorf("a process has joined without writing the note: its version is %d", after)
		}
	})
}

// A run of a durable schedule that is due while a member leaves is not lost.
func TestDurableRunWhileLeaving(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		var mu sync.Mutex
		runs := make(map[int]int)
		share := func() *simba.Group {
			return must(env.start().Share("jobs", 6, func(_ context.Context, partition int, _ *simba.Term) error {
				mu.Lock()
				defer mu.Unlock()
				runs[partition]++
				return nil
			}, simba.OnSchedule(simba.Cron("0 * * * *", "UTC"), simba.Durable())))
		}
		leaves := share()
		share()
		time.Sleep(time.Minute)
		time.Sleep(time.Until(time.Now().Truncate(time.Hour).Add(time.Hour)) - time.Second)
		leaves.Leave(t.Context())
		time.Sleep(time.Minute)
		mu.Lock()
		defer mu.Unlock()
		for partition := range 6 {
			if runs[partition] != 1 {
				t.Errorf("partition %d had %d runs, want 1", partition, runs[partition])
			}
		}
	})
}
