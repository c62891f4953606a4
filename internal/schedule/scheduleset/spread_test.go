package scheduleset

import (
	"slices"
	"testing"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/election"
	"github.com/simba-go/simba/internal/schedule"
)

func TestShare(t *testing.T) {
	for _, tt := range []struct{ jobs, peers, offers int }{
		{jobs: 6, peers: 0, offers: 0},
		{jobs: 6, peers: 1, offers: 3},
		{jobs: 7, peers: 1, offers: 3},
		{jobs: 6, peers: 2, offers: 4},
		{jobs: 1, peers: 5, offers: 0},
		{jobs: 3000, peers: 2, offers: maxOffers},
	} {
		if got := len(newSet(t, tt.jobs).round(tt.peers)); got != tt.offers {
			t.Errorf("%+v: got %d offers", tt, got)
		}
	}
}

// With four jobs and one peer, a process offers j0 and j2. Each row changes j1 or all jobs.
func TestWhichJobsAreOffered(t *testing.T) {
	progress := func(r schedule.Record) func(Job) {
		return func(j Job) { j.Progress.Store(&schedule.Progress{Settled: true, Record: r}) }
	}
	running := func(next time.Duration) func(Job) {
		return func(j Job) {
			j.View.Store(&schedule.Snapshot{State: schedule.Running})
			progress(schedule.Record{Next: schedule.Moment(next)})(j)
		}
	}
	for _, tt := range []struct {
		name   string
		change func(Job)
		all    bool
		want   []string
	}{
		{name: "an even sample", change: func(Job) {}, want: []string{"j0", "j2"}},
		{name: "it is led elsewhere", change: func(j Job) { j.Status.Store(&election.Snapshot{}) }, want: []string{"j0"}},
		{name: "it expects a retry", change: func(j Job) { j.Progress.Store(&schedule.Progress{}) }, want: []string{"j0"}},
		{name: "a retry has brought it", change: progress(schedule.Record{Attempt: 2}), want: []string{"j1", "j0"}},
		{name: "a handover has brought it", change: progress(schedule.Record{Attempt: 2, Handovers: 1}), want: []string{"j0", "j2"}},
		{name: "all run", change: running(time.Hour), all: true},
		{name: "all run without a gap", change: running(interval), all: true, want: []string{"j0", "j2"}},
		{name: "no next tick is known", change: func(j Job) { j.View.Store(&schedule.Snapshot{}) }, all: true},
	} {
		f := newSet(t, 4)
		for i, v := range f.versions {
			if i == 1 || tt.all {
				tt.change(v.job)
			}
		}
		if got := f.round(1); !slices.Equal(got, tt.want) {
			t.Errorf("%s: %q are offered, want %q", tt.name, got, tt.want)
		}
	}
}

func TestOfferEndsBeforeTheNextTick(t *testing.T) {
	for untilTick, cooldown := range map[time.Duration]time.Duration{time.Hour: interval, 4 * time.Second: 2 * time.Second, 0: 0} {
		f := newSet(t, 2)
		f.versions[0].job.View.Store(&schedule.Snapshot{Next: f.now + actor.Instant(untilTick)})
		f.count(1)
		if got := wantSent[election.StepDown](f.recorder, "j0")[0]; got != (election.StepDown{Cooldown: cooldown, Finish: true}) {
			t.Errorf("%v before the tick: got %+v", untilTick, got)
		}
	}
}

func TestJobThatComesBackIsOfferedLessOften(t *testing.T) {
	f := newSet(t, 2)
	f.versions[1].job.View.Store(&schedule.Snapshot{}) // cannot move
	var rounds []int
	for round := range 20 {
		if len(f.round(1)) > 0 {
			rounds = append(rounds, round)
		}
	}
	if want := []int{0, 1, 3, 7, 15}; !slices.Equal(rounds, want) {
		t.Errorf("offered in the rounds %v, want %v", rounds, want)
	}
	if len(f.round(2)) == 0 {
		t.Error("a new member gets no offer")
	}
}
