package main

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba/internal/servers"
)

func TestMain(m *testing.M) {
	runOwner()
	m.Run()
}

// TestMeasurements runs the measurements with small numbers, on a store without a server and on one with a server.
func TestMeasurements(t *testing.T) {
	c := config{turn: 20 * time.Millisecond, rounds: 2, limit: time.Minute, deadline: time.Minute, observe: 20 * time.Millisecond, lease: 3 * time.Second, million: 100, schedules: 20}
	simba := []string{"Simba"}
	locks := []string{"Simba", "redislock", "redsync"}
	all := []string{"Simba", "redislock", "redsync", "SET, DEL"}
	tests := map[string]map[string][]string{
		"memory": {"alone": simba, "names": simba, "contend": simba, "queue8": simba, "unlock": simba, "held100": simba, "million": simba, "killed": nil, "clients100": nil},
		"redis": {
			"alone": all, "hot20": locks, "names": all, "contend": locks, "queue8": locks, "unlock": locks, "killed": locks, "cutoff": locks,
			"held100": locks, "clients100": locks, "million": simba, "crash": simba, "once": {"Simba", "SET NX, SET"}, "ticks": simba,
		},
	}
	if stores["kubernetes"] != nil { // see kubernetes.go
		both := []string{"Simba", "client-go"}
		tests["kubernetes"] = map[string][]string{"unlock": both, "killed": both, "cutoff": both, "held1": both, "clients100": both}
	}
	// With many clients, a call of rueidislock sometimes never returns. So it runs only alone.
	tests["redis rueidislock"] = map[string][]string{"alone": {"Simba", "rueidislock"}}
	for name, want := range tests {
		t.Run(name, func(t *testing.T) {
			store, peer, only := strings.Cut(name, " ")
			if c.peers = []string{"redislock", "redsync", "SET, DEL", "SET NX, SET", "client-go"}; only {
				c.peers = []string{peer}
			}
			results, err := measureStore(t.Context(), c, store, slices.Sorted(maps.Keys(want)))
			servers.Check(t, err)
			var table strings.Builder
			printTable(&table, results)
			t.Log(table.String())
			got := make(map[string][]string)
			for _, r := range results {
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
