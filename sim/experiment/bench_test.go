package experiment_test

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/simba-go/simba"
	_ "github.com/simba-go/simba/backend/redis"
	"github.com/simba-go/simba/backend/registry"
	"github.com/simba-go/simba/internal/testkit/proxy"
	"github.com/simba-go/simba/internal/testkit/servers"
	"github.com/simba-go/simba/sim/experiment"
)

// BenchmarkFailover prints the failover times of the simulator and of a local Redis server. In both,
// the leader of three candidates disappears at a random moment between two renewals.
func BenchmarkFailover(b *testing.B) {
	const failovers, lease = 100, 6 * time.Second
	server, err := servers.Redis()
	servers.Check(b, err)
	defer server.Stop()
	var measured []time.Duration
	for b.Loop() {
		times := make([]time.Duration, failovers)
		var group errgroup.Group
		for i := range times {
			name := fmt.Sprint("job-", len(measured)+i)
			group.Go(func() (err error) {
				time.Sleep(time.Duration(i) * 20 * time.Millisecond)
				times[i], err = realFailover(b.Context(), server.Addr, name, lease, lease+rand.N(lease/3))
				return err
			})
		}
		if err := group.Wait(); err != nil {
			b.Fatal(err)
		}
		measured = append(measured, times...)
	}
	slices.Sort(measured)

	e := experiment.Experiment{
		Setup: experiment.Defaults(),
		X:     experiment.Axis{Parameter: "lease", Values: []string{lease.String()}},
		Seeds: 10 * failovers,
		Steps: func(t *experiment.Trial) {
			t.RunFor(lease + time.Duration(t.Choose("phase", int64(lease/3))))
			t.CrashLeader()
		},
	}
	e.Setup.Latency = 100 * time.Microsecond
	e.Setup.Drift = 0
	result, err := e.Run(b.Context())
	if err != nil {
		b.Fatal(err)
	}
	b.ReportMetric(0, "ns/op")
	for percent, simulated := range map[int]float64{50: result.Points[0].FailoverP50, 99: result.Points[0].FailoverP99} {
		b.ReportMetric(simulated, fmt.Sprintf("p%d-simulated-s", percent))
		b.ReportMetric(measured[len(measured)*percent/100-1].Seconds(), fmt.Sprintf("p%d-real-s", percent))
	}
}

// realFailover lets a client lead for the time calm, and then ends its connections for good, as a
// crash does. It returns the time until a different client leads.
func realFailover(ctx context.Context, address, name string, lease, calm time.Duration) (time.Duration, error) {
	ctx, cancel := context.WithTimeout(ctx, 20*lease)
	defer cancel()
	link, err := proxy.New(address)
	if err != nil {
		return 0, err
	}
	defer link.Close()
	elected := make(chan time.Time)
	nextTerm := func() (at time.Time) {
		select {
		case at = <-elected:
		case <-ctx.Done():
		}
		return at
	}
	var began time.Time
	for i, address := range []string{link.Addr, address, address} {
		store, err := registry.Open(ctx, servers.StoreURL("redis://"+address))
		if err != nil {
			return 0, err
		}
		defer store.Close()
		client, err := simba.Open(ctx, store, simba.WithLease(lease), simba.WithLogger(slog.New(slog.DiscardHandler)))
		if err != nil {
			return 0, err
		}
		defer client.Close(ctx)
		_, err = client.Run(name, func(ctx context.Context, _ *simba.Term) error {
			select {
			case elected <- time.Now():
			case <-ctx.Done():
			}
			<-ctx.Done() // a task that returns would start again, and report a second election
			return nil
		})
		if err != nil {
			return 0, err
		}
		if i == 0 {
			began = nextTerm()
		}
	}
	time.Sleep(time.Until(began.Add(calm)))
	crashed := time.Now()
	link.Close()
	return nextTerm().Sub(crashed), ctx.Err()
}
