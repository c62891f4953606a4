package experiment_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/simba-go/simba/sim/experiment"
)

func TestCallsIncludeNotes(t *testing.T) {
	const savesPerSecond = 5
	result, err := experiment.Experiment{
		Setup: experiment.Defaults(), Seeds: 1,
		X: experiment.Axis{Parameter: "saves", Values: []string{"100"}},
		Steps: func(t *experiment.Trial) {
			leader := t.Leader("job")
			checkpoint := leader.Checkpoint(leader.Elections["job"].Term())
			defer checkpoint.Close()
			for i := range int(t.Value("saves")) {
				checkpoint.Save(fmt.Sprint(i), func() {})
				t.RunFor(time.Second / savesPerSecond)
			}
		},
	}.Run(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if got := result.Points[0].CallsPerSecond; got < savesPerSecond {
		t.Errorf("got %.2f calls/s, want at least %d", got, savesPerSecond)
	}
}
