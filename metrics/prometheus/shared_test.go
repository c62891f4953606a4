package prometheus_test

import (
	"context"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend/memory"
	simbaprom "github.com/simba-go/simba/metrics/prometheus"
)

const (
	leaderGauge = "leader_election_master_status"
	simbasHelp  = "1 if this process leads the election, otherwise 0."
)

func registerLeader(t *testing.T, registry prometheus.Registerer) {
	t.Helper()
	client, err := simba.Open(t.Context(), memory.New())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { client.Close(context.Background()) })
	if err := simbaprom.Register(client, registry); err != nil {
		t.Fatal(err)
	}
	leads := make(chan struct{}, 1)
	_, err = client.Run("report", func(ctx context.Context, _ *simba.Term) error {
		leads <- struct{}{}
		<-ctx.Done()
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	<-leads
}

func registerManager(registry *prometheus.Registry, help string) {
	gauge := prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: leaderGauge, Help: help}, []string{"name"})
	gauge.WithLabelValues("manager").Set(1)
	registry.MustRegister(gauge)
}

func wantLeaders(t *testing.T, registry *prometheus.Registry, count int, help string) {
	t.Helper()
	families, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	if f := families[0]; f.GetName() != leaderGauge || len(f.GetMetric()) != count || f.GetHelp() != help {
		t.Errorf("got %v, want %d series with the help %q", f, count, help)
	}
}

func TestSharedLeaderGauge(t *testing.T) {
	const help = `The "manager" leads.`
	t.Run("manager first", func(t *testing.T) {
		registry := prometheus.NewPedanticRegistry()
		registerManager(registry, help)
		registerLeader(t, registry)
		wantLeaders(t, registry, 2, help)
	})
	t.Run("a registerer that panics at errors", func(t *testing.T) {
		registry := prometheus.NewPedanticRegistry()
		registerLeader(t, strictRegisterer{registry})
		wantLeaders(t, registry, 1, simbasHelp)
	})
	t.Run("a wrapper with a prefix", func(t *testing.T) {
		registry := prometheus.NewPedanticRegistry()
		registerManager(registry, help)
		registerLeader(t, prometheus.WrapRegistererWithPrefix("shop_", registry))
		wantLeaders(t, registry, 1, help)
	})
	t.Run("a wrapper with a label", func(t *testing.T) {
		registry := prometheus.NewPedanticRegistry()
		registerManager(registry, simbasHelp)
		registerLeader(t, prometheus.WrapRegistererWith(prometheus.Labels{"client": "a"}, registry))
		wantLeaders(t, registry, 2, simbasHelp)
	})
}

type strictRegisterer struct{ *prometheus.Registry }

func (r strictRegisterer) Register(c prometheus.Collector) error {
	r.MustRegister(c)
	return nil
}
