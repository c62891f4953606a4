package experiment

import (
	"math"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba/sim"
)

func runSteps(t *testing.T, steps func(*Trial)) *Result {
	t.Helper()
	e := Experiment{Setup: Defaults(), X: Axis{"lease", []string{"10s"}}, Seeds: 3, From: 7, Steps: steps}
	r, err := e.Run(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func TestTermsFollowAChangedClock(t *testing.T) {
	p := runSteps(t, func(t *Trial) {
		t.Monitor.Tolerate(sim.OneValidTerm, sim.DeadlineBeforeExpiry)
		leader := t.Leader(Job)
		t.Net.Cut(leader.Node, t.Store)
		leader.SetRate(0.5)
		t.RunFor(time.Minute)
	}).Points[0]
	if p.Overlaps != 3 || math.Abs(p.Overlap-9.6) > 0.3 {
		t.Errorf("got %d overlaps of %.2fs, want 3 of nearly a lease", p.Overlaps, p.Overlap)
	}
}

func TestTermEndsAtAScenariosCrash(t *testing.T) {
	p := runSteps(t, func(t *Trial) {
		t.RunFor(time.Second)
		t.Leader(Job).Crash()
		t.RunFor(time.Second)
	}).Points[0]
	if p.Leaderless != 0.5 {
		t.Errorf("no leader for %v of the time, want half", p.Leaderless)
	}
}

func TestNeedlessCountsOnlyTheJob(t *testing.T) {
	for name, want := range map[string]int{Job: 3, "other": 0} {
		p := runSteps(t, func(t *Trial) {
			t.Clients[1].Elect("other", sim.UserCode{Task: sim.RunUntilCancelled})
			t.RunFor(time.Minute)
			t.RemoveLease(name)
			t.RunFor(time.Minute)
		}).Points[0]
		if p.Needless != want {
			t.Errorf("removing %q gives %d needless losses, want %d", name, p.Needless, want)
		}
	}
}

func TestSaveKeepsEachSample(t *testing.T) {
	folder := t.TempDir()
	save := func(first, second float64) string {
		path, err := runSteps(t, func(t *Trial) {
			t.CrashLeader()
			t.Record("failover", first)
			t.Record("failover", second)
		}).Save(folder)
		if err != nil {
			t.Fatal(err)
		}
		return path
	}
	path := save(1, 5)
	data, _ := os.ReadFile(path + ".samples.csv")
	for text, want := range map[string]int{
		"10s,10,,7,recorded,failover,1\n": 1, ",9,recorded,failover,5\n": 1, "built-in,failover,": 3, "pauses_lost": 0,
	} {
		if strings.Count(string(data), text) != want {
			t.Errorf("want %q %d times in:\n%s", text, want, data)
		}
	}
	if same, sameMean := save(1, 5), save(2, 4); same != path || sameMean != path+"-2" {
		t.Errorf("the same result is saved as %s, and one with different samples as %s", same, sameMean)
	}
}

func TestFigureShowsTheSpreadOfWhatWasMeasured(t *testing.T) {
	r := runSteps(t, func(t *Trial) {
		t.RunFor(time.Minute)
		for i := range 100 {
			t.Record("wait", float64(i+1))
		}
	})
	if low, high := r.spread(r.charts()[0].lines[0], &r.Points[0]); low != 5 || high != 95 {
		t.Errorf("the spread is from %v to %v, want 5 to 95", low, high)
	}
	for text, want := range map[string]bool{` spread"`: true, leaderless.title: true, failover.title: false, pauses.title: false} {
		if strings.Contains(r.figure(), text) != want {
			t.Errorf("the figure has %q: want %t", text, want)
		}
	}
}

func TestResultDoesNotNameAReplacedLatency(t *testing.T) {
	measured, err := sim.ReadSamples(strings.NewReader("20ms\n22ms\n180ms\n"))
	if err != nil {
		t.Fatal(err)
	}
	for want, steps := range map[string]func(*Trial){
		",5ms,": func(t *Trial) { t.RunFor(time.Minute) },
		",custom,": func(t *Trial) {
			usual := t.Net.Faults.Delay
			t.Net.Faults.Delay = sim.Empirical(measured)
			t.RunFor(time.Minute)
			t.Net.Faults.Delay = usual
		},
	} {
		var csv strings.Builder
		if err := runSteps(t, steps).WriteCSV(&csv); err != nil || !strings.Contains(csv.String(), want) {
			t.Errorf("got %v and a table without %q:\n%s", err, want, &csv)
		}
	}
}
