//go:build linux

package oracle_test

import (
	"flag"
	"fmt"
	"os/exec"
	"strconv"
	"testing"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend"
	_ "github.com/simba-go/simba/backend/postgres"
	"github.com/simba-go/simba/backend/registry"
	"github.com/simba-go/simba/internal/testkit/servers"
	"github.com/simba-go/simba/internal/testkit/testprocess"
)

var idleTime = flag.Duration("idle", 0, "how long BenchmarkIdleSet measures; 0 skips it")

const idleEntries = 10_000

// idleFleet is three replicas of one version, with their own PostgreSQL.
type idleFleet struct {
	server   *servers.Server
	replicas []*testprocess.Process
	pids     []int
}

func startIdleFleet(b *testing.B, source string) *idleFleet {
	program := buildProgram(b, source, "idle")
	f := &idleFleet{server: must(servers.Postgres())}
	b.Cleanup(func() { f.server.Stop() })
	must(registry.Migrate(b.Context(), f.server.URL, backend.MigrateOptions{}))
	for range 3 {
		cmd := exec.Command(program, "-store", f.server.URL, "-entries", fmt.Sprint(idleEntries))
		f.replicas = append(f.replicas, testprocess.Start(b, cmd))
		f.pids = append(f.pids, cmd.Process.Pid)
	}
	return f
}

// awaitAll waits until the replicas lead all entries, and none more than most.
func (f *idleFleet) awaitAll(b *testing.B, most int) {
	for began := time.Now(); time.Since(began) < 5*time.Minute; time.Sleep(50 * time.Millisecond) {
		sum := 0
		for _, r := range f.replicas {
			r.Send("")
			line, _ := r.Next()
			sum += min(must(strconv.Atoi(line)), most)
		}
		if sum >= idleEntries {
			return
		}
	}
	b.Fatal("the replicas do not share the entries")
}

// usage returns the seconds of CPU so far, and the megabytes of a replica.
func (f *idleFleet) usage() (server, clients, memory float64) {
	cpu, _, err := testprocess.Usage(f.server.Pid())
	check(err)
	for _, pid := range f.pids {
		cpu, bytes, err := testprocess.Usage(pid)
		check(err)
		clients, memory = clients+cpu.Seconds(), memory+bytes/1e6/float64(len(f.pids))
	}
	return cpu.Seconds(), clients, memory
}

// takeOver kills a replica, and returns the time from the expiry of its session until the others
// lead all entries.
func (f *idleFleet) takeOver(b *testing.B) time.Duration {
	store := must(registry.Open(b.Context(), f.server.URL))
	defer store.Close()
	client := must(simba.Open(b.Context(), store))
	defer client.Close(b.Context())
	f.replicas[0].Kill()
	f.replicas = f.replicas[1:]
	time.Sleep(simba.DefaultLease / 2) // the others renew meanwhile
	left := simba.DefaultLease
	for _, h := range must(client.Holders(b.Context(), "idle:simba.seat.0", "idle:simba.seat.1", "idle:simba.seat.2")) {
		left = min(left, h.Remaining)
	}
	expiry := time.Now().Add(left)
	f.awaitAll(b, idleEntries)
	return time.Since(expiry)
}

// BenchmarkIdleSet measures the last release and this code at the same time.
func BenchmarkIdleSet(b *testing.B) {
	if *idleTime == 0 {
		b.Skip("takes minutes; pass -idle 2m")
	}
	fleets := []*idleFleet{startIdleFleet(b, extract(b, resolve(b, lastRelease()))), startIdleFleet(b, root)}
	for _, f := range fleets {
		f.awaitAll(b, idleEntries/3+1)
	}
	time.Sleep(time.Minute) // until the servers have vacuumed
	var server, clients [2]float64
	for i, f := range fleets {
		server[i], clients[i], _ = f.usage()
	}
	time.Sleep(*idleTime)
	names := []string{"old", "new"}
	for i, f := range fleets {
		s, c, memory := f.usage()
		server[i], clients[i] = s-server[i], c-clients[i]
		b.ReportMetric(100*server[i]/idleTime.Seconds(), names[i]+"-server-%")
		b.ReportMetric(100*clients[i]/idleTime.Seconds(), names[i]+"-clients-%")
		b.ReportMetric(memory, names[i]+"-MB")
	}
	b.ReportMetric(server[1]/server[0], "server-new/old")
	for i, f := range fleets {
		b.ReportMetric(f.takeOver(b).Seconds(), names[i]+"-takeover-s")
		for _, r := range f.replicas {
			r.Kill()
		}
	}
}
