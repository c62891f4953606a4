package backendtest

import (
	"flag"
	"fmt"
	"os"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/memory"
	_ "github.com/simba-go/simba/internal/testkit/testseed/rapidseed"
	"github.com/simba-go/simba/internal/testkit/testtier"
)

// The comparison with the model fails in these tests on purpose. So rapid writes no files, does not search for the shortest
// failing sequence, and uses a fixed seed.
func TestMain(m *testing.M) {
	for name, value := range map[string]string{"rapid.nofailfile": "true", "rapid.shrinktime": "0s", "rapid.seed": "1"} {
		if err := flag.Set(name, value); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
	}
	goleak.VerifyTestMain(m)
}

// recorder is a [testing.TB] that records failures and does not fail the test.
type recorder struct {
	cleanupScope
	mu     sync.Mutex
	failed bool
	log    []string
}

func (r *recorder) fail(text string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.failed = true
	r.log = append(r.log, text)
}

func (r *recorder) Helper()                           {}
func (r *recorder) Log(...any)                        {}
func (r *recorder) Logf(string, ...any)               {}
func (r *recorder) Error(args ...any)                 { r.fail(fmt.Sprint(args...)) }
func (r *recorder) Errorf(format string, args ...any) { r.fail(fmt.Sprintf(format, args...)) }
func (r *recorder) Fail()                             { r.fail("") }
func (r *recorder) FailNow()                          { r.fail(""); runtime.Goexit() }
func (r *recorder) Fatal(args ...any)                 { r.fail(fmt.Sprint(args...)); runtime.Goexit() }
func (r *recorder) Fatalf(format string, args ...any) {
	r.fail(fmt.Sprintf(format, args...))
	runtime.Goexit()
}
func (r *recorder) Failed() bool { r.mu.Lock(); defer r.mu.Unlock(); return r.failed }

// runCheck runs one check on a store and returns its failure messages, or "" if it passes.
func runCheck(t *testing.T, name string, c Config) (failures string) {
	r := &recorder{cleanupScope: cleanupScope{TB: t}}
	done := make(chan struct{})
	go func() {
		defer close(done)
		defer r.end()
		if name == modelCheck {
			compareWithModel(r, c)
			return
		}
		all := append(checks(), kvChecks()...)
		i := slices.IndexFunc(all, func(c check) bool { return c.name == name })
		if i < 0 {
			t.Errorf("there is no check %q", name)
			return
		}
		all[i].run(newSuite(r, c))
	}()
	<-done
	return strings.Join(r.log, "; ")
}

type clock struct{ now atomic.Int64 }

func (c *clock) Now() actor.Instant      { return actor.Instant(c.now.Load()) }
func (c *clock) advance(d time.Duration) { c.now.Add(int64(d)) }
func (c *clock) setBack(d time.Duration) { c.advance(-d) }

func wall(now actor.Instant) uint64 { return uint64(1735689600_000_000 + int64(now)/1000) }

// newHealthyStore opens a store without a fault, with its own clock.
func newHealthyStore(m *memory.Model) (*memory.Store, *clock) {
	clock := &clock{}
	return memory.New(memory.WithModel(m), memory.WithClock(clock)), clock
}

// Each fault is found by all checks in its foundBy, each check finds a fault, and no check fails for a store without one.
func TestEachCheckFindsItsFaults(t *testing.T) {
	testtier.Long(t) // under -short, rapid tries too few cases to find each fault
	found := make(map[string]bool)
	for _, f := range faults() {
		t.Run(f.name, func(t *testing.T) {
			for _, name := range f.foundBy {
				found[name] = true
				failures := runCheck(t, name, f.config())
				if failures == "" {
					t.Errorf("%s passes, want a failure", name)
				}
				t.Logf("%s: %.300s", name, failures)
			}
		})
	}
	for _, name := range append(checkNames(), modelCheck) {
		if !found[name] {
			t.Errorf("no fault is found by %s", name)
		}
		config := Config{Open: func(testing.TB) Store { return healthyStore() }}
		if name == "RenewalOrTakeover" {
			config = fault{realTime: true}.config()
		}
		if failures := runCheck(t, name, config); failures != "" {
			t.Errorf("%s fails for a store without a fault: %s", name, failures)
		}
	}
}

func checkNames() (names []string) {
	for _, c := range checks() {
		names = append(names, c.name)
	}
	return names
}

func healthyStore() Store {
	model := memory.NewModel(memory.Config{Wall: wall})
	store, clock := newHealthyStore(model)
	reopen := func(testing.TB) backend.Driver {
		return memory.New(memory.WithModel(model), memory.WithClock(clock))
	}
	return Store{
		Driver: store, Advance: clock.advance, Reopen: reopen, SetBack: clock.setBack,
		SkewedPeer: func(testing.TB, time.Duration) backend.Driver { return store },
		Peer:       func(testing.TB) backend.Driver { return store },
		Save: func(testing.TB) func(testing.TB) backend.Driver {
			saved := model.Clone()
			return func(testing.TB) backend.Driver {
				return memory.New(memory.WithModel(saved), memory.WithClock(clock))
			}
		},
		Wipe: func(tb testing.TB) backend.Driver {
			model.Reset()
			return reopen(tb)
		},
	}
}
