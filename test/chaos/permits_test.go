package main

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"os"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/internal/testkit/servers"
	"github.com/simba-go/simba/internal/testkit/testtier"
)

var permitTime = flag.Duration("permits.time", 0, "inject faults for this long in the tests of permits, and on all nine stores in TestPermits")

// holdingKinds are the ways in which each process is served. The first two are the forms of one
// semaphore, and "unordered" is a second one that has only unordered callers.
var holdingKinds = []string{"permit", "mixed", "unordered", "read", "write"}

// TestPermits lets three processes use two semaphores and a read-write lock, on each store. With
// -permits.time it injects all faults that keep the data; otherwise it kills one process on three
// of the stores.
func TestPermits(t *testing.T) {
	testtier.Long(t)
	for name := range stores {
		only := "^$"
		if *permitTime > 0 {
			only = "process|connections|answers|server"
		} else if slices.Contains([]string{"redis", "postgres", "nats"}, name) {
			only = "process killed"
		}
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s, err := stores[name](t.Context())
			servers.Check(t, err)
			r := &runner{config: config{lease: 4 * time.Second, processes: 3}, command: permitCommand, name: name, store: s, dir: t.TempDir()}
			defer func() { must(t, errors.Join(r.endAll((*process).kill), s.stop())) }()
			if s.prepare != nil {
				must(t, s.prepare(t.Context()))
			}
			must(t, r.startAll())
			awaitPermits(t, r, "the start")
			for begun, first := time.Now(), true; first || time.Since(begun) < *permitTime; first = false {
				for _, f := range s.faults(regexp.MustCompile(only)) {
					must(t, f.inject(t.Context(), r))
					awaitPermits(t, r, f.name)
				}
			}
			checkJournals(t, r)
		})
	}
}

// TestPermitsBesideTheLastRelease lets two processes of each version share the semaphores and the
// read-write lock, and kills each in turn. Together they have more readers than a new lock has slots.
func TestPermitsBesideTheLastRelease(t *testing.T) {
	testtier.Long(t)
	released, current := buildRelease(t), os.Args[0]
	programs := []string{released, current, released, current}
	for _, name := range []string{"sqlite", "redis", "postgres", "mysql"} {
		t.Run(name, func(t *testing.T) {
			u := newUpgrade(t, name)
			u.must(runForUpgrade(t.Context(), ".", released, upgradeInstallCommand, name, u.store.url))
			launch := func(program string) *process {
				p, err := u.runner.launch(program, manyReadersCommand, u.store.url, upgradeLease.String())
				u.must(err)
				return p
			}
			for _, program := range programs {
				u.processes = append(u.processes, launch(program))
			}
			awaitPermits(t, &u.runner, "the start")
			for begun, first := time.Now(), true; first || time.Since(begun) < *permitTime; first = false {
				for i, program := range programs {
					u.must(u.processes[i].kill())
					u.processes[i] = launch(program)
					awaitPermits(t, &u.runner, "a kill")
				}
			}
			checkJournals(t, &u.runner)
		})
	}
}

func checkJournals(t *testing.T, r *runner) {
	var all []holding
	for i := range r.started {
		all = append(all, readHoldings(t, fmt.Sprint(r.dir, "/", i+1))...)
	}
	must(t, checkHoldings(all))
	t.Logf("the holdings are %v", countKinds(all))
}

// holding is a time in which a term was certainly valid.
type holding struct {
	kind        string
	first, last actor.Instant
}

func readHoldings(t *testing.T, path string) (all []holding) {
	data, err := os.ReadFile(path)
	must(t, err)
	for _, line := range regexp.MustCompile(`.*\n`).FindAll(data, -1) {
		var h holding
		_, err := fmt.Sscan(string(line), &h.kind, &h.first, &h.last)
		must(t, err)
		all = append(all, h)
	}
	return all
}

// awaitPermits waits until each process has been served in each way.
func awaitPermits(t *testing.T, r *runner, after string) {
	since, end := actor.SystemClock{}.Now(), time.Now().Add(3*time.Minute)
	for _, p := range r.processes {
		for _, kind := range holdingKinds {
			for !slices.ContainsFunc(readHoldings(t, p.journal), func(h holding) bool { return h.kind == kind && h.first > since }) {
				if p.HasEnded() || time.Now().After(end) {
					t.Fatalf("%s: %v gets no %s:\n%s", after, p, kind, p.stderr.String())
				}
				time.Sleep(100 * time.Millisecond)
			}
		}
	}
}

func countKinds(all []holding) map[string]int {
	n := make(map[string]int)
	for _, h := range all {
		n[h.kind]++
	}
	return n
}

func checkHoldings(all []holding) error {
	slices.SortFunc(all, func(a, b holding) int { return cmp.Compare(a.first, b.first) })
	var valid []holding
	for _, h := range all {
		valid = append(slices.DeleteFunc(valid, func(v holding) bool { return v.last < h.first }), h)
		n := countKinds(valid)
		if n["permit"]+n["mixed"] > permitLimit || n["unordered"] > permitLimit || n["write"] > 0 && n["write"]+n["read"] > 1 {
			return fmt.Errorf("valid at the same time: %v", valid)
		}
	}
	return nil
}

func TestCheckHoldings(t *testing.T) {
	for _, all := range [][]holding{
		{{"permit", 1, 9}, {"permit", 2, 9}, {"permit", 3, 4}}, {{"read", 1, 3}, {"write", 2, 4}}, {{"write", 1, 3}, {"write", 2, 4}},
		{{"permit", 1, 9}, {"mixed", 2, 9}, {"mixed", 3, 4}}, {{"unordered", 1, 9}, {"unordered", 2, 9}, {"unordered", 3, 4}},
	} {
		if checkHoldings(all) == nil || checkHoldings(all[1:]) != nil {
			t.Errorf("%v: want an error, but none without the first", all)
		}
	}
}
