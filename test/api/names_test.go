package api_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba"
)

// nameUsers use a name in each kind of call. Those that block do so until ctx is done.
var nameUsers = map[string]func(ctx context.Context, p *process, name string) error{
	"Lock":    func(ctx context.Context, p *process, name string) error { return errorOnly(p.Lock(ctx, name)) },
	"TryLock": func(ctx context.Context, p *process, name string) error { return errorOnly(p.TryLock(ctx, name)) },
	"LockAll": func(ctx context.Context, p *process, name string) error {
		return errorOnly(p.LockAll(ctx, "with-"+strings.ReplaceAll(name, ":", "-"), name))
	},
	"WithLock": func(ctx context.Context, p *process, name string) error { return p.WithLock(ctx, name, longTask) },
	"Lead":     func(ctx context.Context, p *process, name string) error { return p.Lead(ctx, name, longTask) },
	"Run":      func(_ context.Context, p *process, name string) error { return errorOnly(p.Run(name, longTask)) },
	"Elect": func(_ context.Context, p *process, name string) error {
		return errorOnly(p.Elect(name, simba.Listener{}))
	},
	"Once": func(ctx context.Context, p *process, name string) error {
		return errorOnly(p.Once(ctx, name, "key", longTask))
	},
	"a semaphore": func(ctx context.Context, p *process, name string) error {
		return errorOnly(p.Semaphore(name, 2).Acquire(ctx))
	},
	"a read lock": func(ctx context.Context, p *process, name string) error {
		return errorOnly(p.RWLock(name).RLock(ctx))
	},
	"Schedule": func(_ context.Context, p *process, name string) error {
		return errorOnly(p.Schedule(name, simba.Rate(time.Hour), noTask))
	},
	"LimitRuns": func(_ context.Context, p *process, name string) error {
		return errorOnly(p.Schedule("job", simba.Rate(time.Hour), noTask, simba.Durable(), simba.LimitRuns(name, 1)))
	},
	"LimitRuns of a group": func(_ context.Context, p *process, name string) error {
		limited := simba.OnSchedule(simba.Rate(time.Hour), simba.Durable(), simba.LimitRuns(name, 1))
		return errorOnly(p.Share("jobs", 1, forEachPartition(noTask), limited))
	},
}

var longTask = returnsAfter(time.Hour, nil)

func wantNameError(t *testing.T, err error, mentions string) {
	t.Helper()
	if _, ok := errors.AsType[*simba.NameError](err); !ok || !strings.Contains(err.Error(), mentions) {
		t.Errorf("got %v, want a NameError that mentions %s", err, mentions)
	}
}

func TestCallsRefuseReservedNames(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		p := env.start()
		for _, name := range []string{"report:simba.runs", "simba.requests", "api:slot.0"} {
			for _, use := range nameUsers {
				wantNameError(t, use(t.Context(), p, name), "reserves")
			}
			wantNameError(t, errorOnly(p.Share(name, 1, forEachPartition(noTask))), "reserves")
			wantNameError(t, errorOnly(p.ScheduleSet(name)), "reserves")
			wantNameError(t, simba.CheckName(name), "reserves")
			must(0, p.WithLock(t.Context(), simba.NameFor(name), noTask))
			must(p.Holders(t.Context(), name))
			for _, err := range p.Observe(t.Context(), name) {
				must(0, err)
				break
			}
		}
	})
}

func TestCallsRefuseTheNamesOfAGroupOfTheClient(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		p := env.start()
		g := must(p.Share("orders", 4, forEachPartition(longTask)))
		for _, name := range []string{"orders:3", "orders:42", "orders:join", "orders:member:0", "orders:0.alive"} {
			for _, use := range nameUsers {
				wantNameError(t, use(t.Context(), p, name), `the group "orders"`)
			}
		}
		entry := simba.ScheduleEntry{Name: "alive", When: simba.Rate(time.Hour), Func: noTask}
		if err := must(p.ScheduleSet("orders:0")).Update([]simba.ScheduleEntry{entry}); !strings.Contains(fmt.Sprint(err), `the group "orders"`) {
			t.Errorf("an entry of a set: %v", err)
		}
		for _, name := range []string{"user:42", "orders", "orders:x", "orders:03", "orders-3"} {
			must(0, p.WithLock(t.Context(), name, noTask))
		}
		time.Sleep(lease)
		must(0, g.Leave(t.Context()))
		must(0, p.WithLock(t.Context(), "orders:3", noTask))
	})
}

func TestShareRefusesAGroupWhoseNamesTheClientUses(t *testing.T) {
	for call, use := range nameUsers {
		t.Run(call, func(t *testing.T) {
			virtualTime(t, func(t *testing.T, env *testEnv) {
				p := env.start()
				go use(t.Context(), p, "orders:3")
				time.Sleep(time.Second)
				wantNameError(t, errorOnly(p.Share("orders", 4, forEachPartition(longTask))), `"orders:3"`)
			})
		})
	}
}

func TestShareAcceptsNamesThatTheClientHasGivenUp(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		p := env.start()
		must(env.start().Lock(t.Context(), "orders:0"))
		waiting, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := p.Lock(waiting, "orders:0"); !errors.Is(err, simba.ErrNotAcquired) {
			t.Fatal(err)
		}
		must(0, must(p.Run("orders:1", longTask)).Stop(t.Context()))
		must(0, must(p.Lock(t.Context(), "orders:2")).Release(t.Context()))
		must(p.Share("orders", 4, forEachPartition(longTask)))
	})
}

func TestShareAcceptsNamesOfOtherGroups(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		p := env.start()
		must(p.Lock(t.Context(), "users:3"))
		must(p.Share("orders", 4, forEachPartition(longTask)))
	})
}

func TestShareAcceptsNamesThatTheStoreHasYetToFree(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		p := env.start()
		released := must(p.Lock(t.Context(), "orders:0"))
		p.store.inject(delayReply(2*time.Second), opAcquire, opRelease)
		go released.Release(t.Context())
		waiting, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := p.Lock(waiting, "orders:1"); !errors.Is(err, simba.ErrNotAcquired) {
			t.Fatal(err)
		}
		must(p.Share("orders", 4, forEachPartition(longTask)))
	})
}

func TestSetRefusesALimitWithTheNameOfAGroup(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		c := env.openDirectly()
		must(c.Share("orders", 4, forEachPartition(longTask)))
		err := must(c.ScheduleSet("jobs")).Update([]simba.ScheduleEntry{{
			Name: "a", When: simba.Rate(time.Hour), Func: noTask, Options: []simba.ScheduleOption{simba.LimitRuns("orders:3", 1)},
		}})
		if !strings.Contains(fmt.Sprint(err), `the group "orders"`) {
			t.Errorf("got %v, want an error that names the group", err)
		}
	})
}
