package experiment_test

import (
	"context"
	"fmt"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/sim"
	"github.com/simba-go/simba/sim/experiment"
)

// How many lost renewals in a row end a term, with and without resending?
func ExampleExperiment() {
	e := experiment.Experiment{
		Setup: experiment.Defaults(),
		X:     experiment.Axis{Parameter: "lost renewals", Values: []string{"1", "2", "5", "6"}},
		By:    experiment.Axis{Parameter: "resend", Values: []string{"0s", "833ms"}},
		Seeds: 10,
		Steps: func(t *experiment.Trial) {
			for range int(t.Value("lost renewals")) {
				t.Net.DropNext(t.Leader(experiment.Job).Node, t.Store, func(m actor.Message) bool {
					_, ok := m.(*backend.RenewRequest)
					return ok
				})
			}
			t.RunFor(20 * time.Second)
			t.Record("lost terms", float64(t.Monitor.Occurred[sim.TermBegun]-1))
		},
	}
	result, err := e.Run(context.Background())
	if err != nil {
		fmt.Println(err)
		return
	}
	for _, p := range result.Points {
		fmt.Printf("resend %s, %s lost: %v\n", p.By, p.Value, p.Metrics["lost terms"])
	}
	// Output:
	// resend 0s, 1 lost: 0
	// resend 0s, 2 lost: 1
	// resend 0s, 5 lost: 1
	// resend 0s, 6 lost: 1
	// resend 833ms, 1 lost: 0
	// resend 833ms, 2 lost: 0
	// resend 833ms, 5 lost: 0
	// resend 833ms, 6 lost: 1
}
