package prometheus_test

import (
	"context"
	"fmt"
	"log"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend/memory"
	simbaprom "github.com/simba-go/simba/metrics/prometheus"
)

func ExampleRegister() {
	ctx := context.Background()
	client, err := simba.Open(ctx, memory.New())
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close(ctx)

	registry := prometheus.NewRegistry() // or prometheus.DefaultRegisterer
	if err := simbaprom.Register(client, registry); err != nil {
		log.Fatal(err)
	}
	fmt.Println(liveSessions(registry))
	// Output: [1] <nil>
}

// liveSessions returns the values of simba_session_live.
func liveSessions(registry *prometheus.Registry) (values []float64, err error) {
	families, err := registry.Gather()
	for _, family := range families {
		if family.GetName() == "simba_session_live" {
			for _, series := range family.GetMetric() {
				values = append(values, series.GetGauge().GetValue())
			}
		}
	}
	return values, err
}

func TestSeveralClientsInOneRegistry(t *testing.T) {
	var clients []*simba.Client
	for range 3 {
		c, err := simba.Open(t.Context(), memory.New())
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close(t.Context())
		clients = append(clients, c)
	}
	registry := prometheus.NewPedanticRegistry()
	register := func(c *simba.Client, label, wantErr, wantSessions string) {
		t.Helper()
		var into prometheus.Registerer = registry
		if label != "" {
			into = prometheus.WrapRegistererWith(prometheus.Labels{"client": label}, registry)
		}
		if err := simbaprom.Register(c, into); !strings.Contains(fmt.Sprint(err), wantErr) {
			t.Errorf("with the label %q: got %v, want %s", label, err, wantErr)
		}
		if got, err := liveSessions(registry); err != nil || fmt.Sprint(got) != wantSessions {
			t.Errorf("with the label %q: the sessions are %v, %v; want %s", label, got, err, wantSessions)
		}
	}
	register(clients[0], "a", "<nil>", "[1]")
	register(clients[1], "a", "WrapRegistererWith", "[1]")
	register(clients[1], "", "WrapRegistererWith", "[1]")
	register(clients[1], "b", "<nil>", "[1 1]")
	clients[0].Close(t.Context())
	register(clients[2], "a", "<nil>", "[1 1]")
}
