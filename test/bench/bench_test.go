package main

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba/internal/testkit/servers"
)

func TestMain(m *testing.M) {
	runOwner()
	runSetReplica()
	m.Run()
}

// TestMeasurements runs the measurements with small numbers, on a store without a server and on one with a server.
func TestMeasurements(t *testing.T) {
	t.Parallel()
	c := config{
		turn: 20 * time.Millisecond, rounds: 2, limit: time.Minute, deadline: time.Minute,
		observe: 20 * time.Millisecond, lease: 3 * time.Second, million: 100, schedules: 20,
	}
	simba := []string{"Simba"}
	locks := []string{"Simba", "redislock", "redsync", "rueidislock"}
	all := []string{"Simba", "redislock", "redsync", "rueidislock", "SET, DEL"}
	limiters := []string{"Simba", "redis_rate"}
	tests := map[string]map[string][]string{
		"memory": {"alone": simba, "names": simba, "contend": simba, "queue8": simba, "unlock": simba, "held100": simba, "million": simba, "killed": nil, "clients100": nil},
		"redis": {
			"alone": all, "names": all, "fresh": all, "hot20": locks, "work": locks, "contend": locks, "queue8": locks,
			"held100": locks, "clients100": locks, "million": simba, "once": {"Simba", "SET NX, SET"}, "ticks": simba,
			"fleetonce3": simba, "fleetlocks3": simba, "fleetidle3": simba,
			"ratehot": limiters, "ratenew": limiters, "ratekeys": limiters,
		},
		"cluster": {"ratenew": limiters},
		// These mostly wait, so a second server saves time.
		"redis takeover": {"unlock": locks, "killed": locks, "cutoff": locks, "crash": simba},
	}
	if kubernetesPeer != nil {
		both := []string{"Simba", "client-go"}
		tests["kubernetes"] = map[string][]string{"unlock": both, "killed": both, "cutoff": both, "held1": both, "clients100": both}
	}
	for name, want := range tests {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			store, _, _ := strings.Cut(name, " ")
			results, err := measureStore(t.Context(), c, store, slices.Sorted(maps.Keys(want)))
			servers.Check(t, err)
			var table strings.Builder
			printTable(&table, results)
			t.Log(table.String())
			got := make(map[string][]string)
			for _, r := range results {
				if r.Figures[hung]+r.Figures["stuck"] > 0 {
					t.Errorf("%s hung in %s", r.Library, r.Measurement)
				}
				got[r.Measurement] = append(got[r.Measurement], r.Library)
			}
			for run := range want {
				if !slices.Equal(got[run], want[run]) {
					t.Errorf("%s measured %q, want %q", run, got[run], want[run])
				}
			}
		})
	}
}

// TestRequests builds the command service, and runs each kind of request briefly.
func TestRequests(t *testing.T) {
	t.Parallel()
	c := config{turn: 20 * time.Millisecond, rounds: 1, deadline: time.Minute, programs: t.TempDir()}
	if err := buildRequests(t.Context(), c); err != nil {
		t.Fatal(err)
	}
	for store, want := range map[string][]string{
		"redis": {
			"reqlocks Simba", "reqread Simba", "reqover Simba", "reqover unordered",
			"reqpermits600 Simba", "reqpermits600 unordered", "reqpermits600 own lock", "reqpermits600 sorted set",
		},
		"pgbouncer": {"reqhot Simba", "reqmixed Simba", "reqfull Simba", "reqfull unordered"},
	} {
		t.Run(store, func(t *testing.T) {
			t.Parallel()
			var runs, got []string
			for _, row := range want {
				runs = append(runs, strings.Fields(row)[0])
			}
			results, err := measureStore(t.Context(), c, store, slices.Compact(runs))
			servers.Check(t, err)
			for _, r := range results {
				if got = append(got, r.Measurement+" "+r.Library); r.Figures[perLock] <= 0 || r.Figures[p99Wait] < r.Figures[perLock] {
					t.Errorf("%s of %s has the figures %v", r.Measurement, r.Library, r.Figures)
				}
			}
			if !slices.Equal(got, want) {
				t.Errorf("measured %q, want %q", got, want)
			}
		})
	}
}

func TestP99OfOneWaitIsThatWait(t *testing.T) {
	const wait = 7382443 * time.Nanosecond // in seconds, it is rounded down
	f := figures{}
	if f.setP99([]time.Duration{wait}); f[p99Wait] != milliseconds(wait) {
		t.Errorf("got %v ms, want %v", f[p99Wait], milliseconds(wait))
	}
}

func TestTargetNeedsSpeedAndWait(t *testing.T) {
	simba := figures{}
	simba.setP99(append(slices.Repeat([]time.Duration{time.Millisecond}, 98), time.Hour, 5*time.Millisecond))
	for peer, want := range map[[2]float64]bool{{1.5, 6}: true, {1.4, 6}: false, {2, 5}: false} {
		v := target{Want: 1.5, LowerP99: true}.judge(simba, figures{ratio: peer[0], p99Wait: peer[1]})
		var row strings.Builder
		if v.print(&row); v.Reached != want || strings.Contains(row.String(), "missed") == want {
			t.Errorf("ratio and p99 %v: %s", peer, &row)
		}
	}
}

func TestTargetForAHandover(t *testing.T) {
	handover := target{Want: 1, Within: 50 * time.Millisecond}
	for ms, want := range map[float64]bool{50: true, 51: false} {
		if v := handover.judge(figures{perLock: ms}, figures{ratio: 2}); v.Reached != want {
			t.Errorf("a handover in %v ms: reached is %v", ms, v.Reached)
		}
	}
}
