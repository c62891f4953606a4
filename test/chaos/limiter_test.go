package main

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/internal/testkit/servers"
	"github.com/simba-go/simba/internal/testkit/testtier"
)

// TestLimiter lets three processes use one key, on each store. It kills a process, replaces all three
// in turn, and kills the server. On a store that counts, no call may fail while the server is up.
func TestLimiter(t *testing.T) {
	testtier.Long(t)
	for name := range stores {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s, err := stores[name](t.Context())
			servers.Check(t, err)
			r := &runner{config: config{lease: 3 * time.Second, processes: 3}, command: limiterCommand, name: name, store: s, dir: t.TempDir()}
			defer func() { must(t, errors.Join(r.endAll((*process).kill), s.stop())) }()
			if s.prepare != nil {
				must(t, s.prepare(t.Context()))
			}
			must(t, r.startAll())
			awaitPasses(t, r, "the start")
			down, up := disturbLimiter(t, r)
			must(t, r.endAll((*process).stop))
			var all []holding
			for i := range r.started {
				all = append(all, readHoldings(t, fmt.Sprint(r.dir, "/", i+1))...)
			}
			t.Logf("the calls are %v", countKinds(all))
			isUnexcused := func(h holding) bool { return h.kind == limiterFailure && (h.last < down || h.first > up) }
			if slices.Contains([]string{"redis", "postgres", "mysql", "sqlite"}, name) && slices.ContainsFunc(all, isUnexcused) {
				t.Error("a call has failed while the server was up")
			}
			must(t, checkRate(slices.DeleteFunc(all, func(h holding) bool { return h.kind == limiterFailure })))
		})
	}
}

// disturbLimiter returns the time in which the server was down.
func disturbLimiter(t *testing.T, r *runner) (down, up actor.Instant) {
	must(t, r.replace((*process).kill))
	awaitPasses(t, r, "a kill")
	for range r.config.processes {
		must(t, r.start())
		old := r.processes[0]
		r.processes = r.processes[1:]
		must(t, old.stop())
	}
	awaitPasses(t, r, "a rolling deployment")
	if r.store.server == nil {
		return 0, 0
	}
	down = actor.SystemClock{}.Now()
	r.store.server.Kill()
	must(t, r.store.server.Start(t.Context()))
	up = actor.SystemClock{}.Now()
	awaitPasses(t, r, "a restart of the store")
	return down, up
}

// awaitPasses waits until each process has had several more turns.
func awaitPasses(t *testing.T, r *runner, after string) {
	since, end := actor.SystemClock{}.Now(), time.Now().Add(3*time.Minute)
	isOld := func(h holding) bool { return h.last < since || h.kind == limiterFailure }
	for _, p := range r.processes {
		for len(slices.DeleteFunc(readHoldings(t, p.journal), isOld)) < limiterBurst {
			if p.HasEnded() || time.Now().After(end) {
				t.Fatalf("%s: %v gets too few turns:\n%s", after, p, p.stderr.String())
			}
			time.Sleep(100 * time.Millisecond)
		}
	}
}

// checkRate checks that no time has more calls than the rate and the burst allow. Each call counts from
// its start to its return, because its turn is between them however busy the machine is.
func checkRate(calls []holding) error {
	slices.SortFunc(calls, func(a, b holding) int { return cmp.Compare(a.last, b.last) })
	for _, from := range calls {
		n := 0
		for _, c := range calls {
			if c.first < from.first {
				continue
			}
			// The limiter reads the wall clock, whose rate may differ a little.
			if n++; time.Duration(n-limiterBurst)*limiterStep > c.last.Sub(from.first)*101/100 {
				return fmt.Errorf("%d calls have passed within %v", n, c.last.Sub(from.first))
			}
		}
	}
	return nil
}

func TestCheckRate(t *testing.T) {
	burst := slices.Repeat([]holding{{"allow", 1, 2}}, limiterBurst)
	for late, isValid := range map[time.Duration]bool{limiterStep * 9 / 10: false, limiterStep: true} {
		if err := checkRate(append(burst, holding{"wait", 1, actor.Instant(1 + late)})); (err == nil) != isValid {
			t.Errorf("a call %v after the burst: got %v", late, err)
		}
	}
}
