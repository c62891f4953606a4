package scheduleset

import (
	"slices"
	"testing"
	"time"

	"github.com/simba-go/simba/election"
	"github.com/simba-go/simba/internal/recovery"
	"github.com/simba-go/simba/internal/schedule"
	"github.com/simba-go/simba/lock"
)

const (
	silence = 5 * time.Second
	rest    = 8 * (silence + lease) // R73a
)

// stall lets a run stall after a first round, and returns the intake of the schedules.
func (f *fixture) stall(peers int) *recovery.Intake {
	f.t.Helper()
	f.round(peers)
	f.tell(recovery.Stalled{Silence: silence})
	told, _ := take[recovery.Supervise](f.recorder)
	if len(told) != len(f.versions) {
		f.t.Fatalf("%d of %d schedules know of the stall", len(told), len(f.versions))
	}
	return told[0].Intake
}

// roundsFor goes through rounds until at least d has passed, and the set has noticed that.
func (f *fixture) roundsFor(d time.Duration, peers int) {
	f.t.Helper()
	for end := f.now.Add(d); f.now < end; {
		f.round(peers)
	}
	f.round(peers)
}

func (f *fixture) wantsSeat() bool { return !f.spawned[0].(*census).onlyReads }

func TestRestTrialAndReturn(t *testing.T) {
	f := newSet(t, 1)
	intake := f.stall(1)
	want := func(when string, seat, takesWork bool) {
		t.Helper()
		if got := f.wantsSeat(); got != seat {
			t.Errorf("%s: wants a seat: %v", when, got)
		}
		if got := intake.Accept(f.newTerm(), recovery.Job{}); got != takesWork {
			t.Errorf("%s: takes work: %v", when, got)
		}
	}
	f.round(1)
	wantSent[lock.Release](f.recorder, "seat")
	f.roundsFor(rest-4*interval, 1)
	want("near the end of the rest", false, false)
	f.roundsFor(4*interval, 1)
	want("after the rest", true, true)
	f.round(1)
	want("with the job of its trial", false, false)
	wantSent[recovery.Supervise](f.recorder)

	f.tell(recovery.Returned{Began: f.now})
	f.round(1)
	want("after that job's run", true, true)
	if got := wantSent[recovery.Supervise](f.recorder, "j0")[0]; got != (recovery.Supervise{}) {
		t.Errorf("the schedule is still supervised: %+v", got)
	}
}

func TestRestLastsWhileARunHangs(t *testing.T) {
	f := newSet(t, 1)
	f.stall(1)
	f.versions[0].job.Status.Store(&election.Snapshot{Overrunning: true})
	if f.roundsFor(2*rest, 1); f.wantsSeat() {
		t.Error("the process wants a seat")
	}
}

func TestLastProcessKeepsTrying(t *testing.T) {
	f := newSet(t, 1)
	if !f.stall(0).Accept(f.newTerm(), recovery.Job{}) {
		t.Error("the only process takes no work")
	}
	f.round(0)
	f.count(0)
	if r, ok := step[*retirement](f.recorder); !ok || !r.mustScan {
		t.Error("no process searches for unlisted jobs while all rest")
	}
}

func TestRestingProcessPassesNewEntriesOn(t *testing.T) {
	f := newSet(t, 1)
	f.stall(1)
	f.versions = append(f.versions, newVersion(t, schedule.Options{}), newVersion(t, schedule.Options{Delay: time.Minute}))
	f.ask(f.list())
	wantSent[recovery.Supervise](f.recorder, "j1", "j2")
	if got := f.round(1); !slices.Equal(got, []string{"j1"}) {
		t.Errorf("%q are offered, want the new entry without a delay", got)
	}
}

// A process with 12 jobs has had two peers before its stall.
func TestShareOfARestingProcess(t *testing.T) {
	for _, tt := range []struct {
		name      string
		peers     []int // in each round
		offers    int   // in the last one
		newcomers map[int]string
	}{
		{"the same peers", []int{2}, 8, nil},
		{"one has left or rests", []int{1}, 6, nil},
		{"a newcomer", []int{3}, 9, nil},
		{"a newcomer, while a different process rests", []int{1, 2}, 9, map[int]string{1: "new"}},
		{"a different process returns from its rest", []int{1, 2}, 8, nil},
	} {
		f := newSet(t, 12)
		f.stall(2)
		f.round(2)
		f.newcomers = tt.newcomers
		var offered []string
		for _, peers := range tt.peers {
			offered = f.round(peers)
		}
		if len(offered) != tt.offers {
			t.Errorf("%s: got %d offers, want %d", tt.name, len(offered), tt.offers)
		}
	}
}
