package scheduleset

import (
	"errors"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/election"
	"github.com/simba-go/simba/internal/schedule"
	"github.com/simba-go/simba/lock"
	"github.com/simba-go/simba/session"
	"github.com/simba-go/simba/term"
)

func TestNewList(t *testing.T) {
	for _, tt := range []struct {
		name            string
		list            func(old, next *version) Update
		stopped, edited []string
		starts          int // of next, after the old schedule has ended
	}{
		{name: "the same", list: func(old, _ *version) Update { return Update{"j0": old} }},
		{name: "an edit", list: func(_, next *version) Update { return Update{"j0": next} }, stopped: []string{"j0"}, edited: []string{"j0"}, starts: 1},
		{name: "a removal", list: func(_, _ *version) Update { return Update{} }, stopped: []string{"j0"}},
		{name: "an invalid entry", list: func(old, _ *version) Update { return Update{"j0": old, "j1": nil} }},
	} {
		t.Run(tt.name, func(t *testing.T) {
			f := newSet(t, 1)
			old, next := f.versions[0], newVersion(t, schedule.Options{})
			f.ask(tt.list(old, next))
			f.ask(tt.list(old, next))
			wantSent[schedule.Edited](f.recorder, tt.edited...)
			for _, stop := range wantSent[election.Stop](f.recorder, tt.stopped...) {
				if !stop.Finish {
					t.Error("the current run may not finish")
				}
			}
			if next.starts > 0 {
				t.Error("the job has two schedules")
			}
			f.tell(Ended{"j0"})
			if old.starts != 1 || next.starts != tt.starts {
				t.Errorf("the versions have started %d and %d times", old.starts, next.starts)
			}
		})
	}
}

func TestWhenAnEntryIsEstablished(t *testing.T) {
	f := newSet(t, 1)
	f.spawned = nil
	failure := errors.New("the store is down")
	f.tell(counted{err: failure}) // does not count
	if len(f.events) != 1 || f.events[0] != (RoundFailed{Set: "set", Err: failure}) {
		t.Errorf("got the events %v", f.events)
	}
	f.fireNext()
	for range youngRounds {
		wantSent[schedule.Established](f.recorder)
		f.round(0)
	}
	wantSent[schedule.Established](f.recorder, "j0")
	f.round(0)
	wantSent[schedule.Established](f.recorder)
}

func TestPausesBetweenRoundsVary(t *testing.T) {
	f := newSet(t, 1)
	pauses := map[time.Duration]bool{}
	for range 20 {
		began := f.now
		f.round(1)
		pause := f.now.Sub(began)
		if pause < interval/2 || pause > interval*3/2 || pauses[pause] {
			t.Errorf("the pause %v follows %v", pause, pauses)
		}
		pauses[pause] = true
	}
}

func TestNoCensusWithoutALiveSession(t *testing.T) {
	f := newSet(t, 1)
	f.count(1)
	f.Session.Store(&session.Snapshot{State: session.Suspended})
	f.fireNext()
	f.fireNext()
	if len(f.spawned) > 0 || len(f.events) > 0 {
		t.Errorf("the set has started %v, and logged %v", f.spawned, f.events)
	}
}

func TestLostSeatIsTakenAgain(t *testing.T) {
	f := newSet(t, 1)
	f.spawned = nil
	lost := f.newTerm()
	f.tell(counted{members: []string{"peer", "me"}, seat: seat{lock: ref("seat"), term: lost}})
	term.End(lost, term.TakenOver)
	f.fireNext()
	wantSent[lock.Release](f.recorder, "seat")
	if c := f.count(1); c.seat.isTaken() || c.onlyReads {
		t.Errorf("got the census %+v", c)
	}
}

func TestWhichMemberSearchesForUnlistedJobs(t *testing.T) {
	for _, tt := range []struct {
		name          string
		peers         int // they have the first seats
		extendedNotes bool
		searches      bool
	}{
		{"the first", 0, true, true},
		{"the second", 1, true, false},
		{"a store without extended notes", 0, false, false},
	} {
		f := newSet(t, 1)
		f.Session.Store(&session.Snapshot{Session: "me", State: session.Live, ExtendedNotes: tt.extendedNotes})
		f.count(tt.peers)
		r, ok := step[*retirement](f.recorder)
		if searches := ok && r.mustScan; searches != tt.searches {
			t.Errorf("%s: searches: %v", tt.name, searches)
		}
		if ok {
			f.tell(retired{scanned: true})
		}
		f.fireNext()
		if f.count(tt.peers); len(f.spawned) > 0 {
			t.Errorf("%s: searches again, although the members are the same", tt.name)
		}
	}
}

// Lists can differ only between members, so the pause before a search begins with the second one.
func TestSearchIsRepeatedOnlyWithOtherMembers(t *testing.T) {
	f := newSet(t, 1)
	searches := func(d time.Duration, peers int) (n int) {
		for end := f.now.Add(d); f.now < end; {
			f.count(peers)
			if r, ok := step[*retirement](f.recorder); ok {
				if r.mustScan {
					n++
				}
				f.tell(retired{scanned: true})
			}
			for len(f.spawned) == 0 {
				f.fireNext()
			}
		}
		return n
	}
	if n := searches(3*leastScanPause, 0); n != 1 {
		t.Errorf("the only member has searched %d times, want only at its start", n)
	}
	if n := searches(leastScanPause*9/10, 1); n != 0 {
		t.Errorf("got %d searches within the pause after a second member has joined", n)
	}
	if n := searches(leastScanPause/2, 1); n != 1 {
		t.Errorf("got %d searches after that pause, want 1", n)
	}
}

func TestRemovedJobIsWatchedUntilItIsMarked(t *testing.T) {
	f := newSet(t, 2)
	f.count(1)
	f.ask(Update{"j0": f.versions[0]})
	answer := func(isOpen bool) {
		t.Helper()
		r, ok := step[*retirement](f.recorder)
		if !ok || !r.justLeft || !slices.Equal(slices.Collect(maps.Keys(r.open)), []string{"j1"}) {
			t.Fatalf("got the retirement %+v", r)
		}
		f.tell(retired{open: map[string]bool{"j1": isOpen}})
	}
	f.tell(Ended{"j1"})
	answer(true) // a different process leads it
	wantSent[session.Watch](f.recorder, "session")
	f.tell(&backend.Freed{Names: []string{"j1"}})
	answer(false)
	wantSent[session.Unwatch](f.recorder, "session")
}

func TestJobThatReturnsDuringARetirementIsListed(t *testing.T) {
	f := newSet(t, 1)
	f.count(1)
	f.ask(Update{})
	f.tell(Ended{"j0"})
	r, _ := step[*retirement](f.recorder)
	f.ask(f.list())
	f.tell(retired{open: r.open})
	wantSent[session.Watch](f.recorder)
	f.fireNext()
	if f.count(1); len(f.spawned) > 0 {
		t.Errorf("the set has started %+v", f.spawned[0])
	}
}

func TestStop(t *testing.T) {
	f := newSet(t, 2)
	f.versions[0].plan.Drain = time.Minute
	f.ask(Stop{})
	if drain := wantSent[time.Duration](f.recorder, "caller"); drain[0] != time.Minute {
		t.Errorf("the longest drain is %v", drain[0])
	}
	wantSent[election.Stop](f.recorder, "j0", "j1")
	wantSent[Stop](f.recorder, "census set")
	f.ask(Update{"late": f.versions[0]})
	f.tell(Ended{"j0"})
	f.count(1)
	wantSent[lock.Release](f.recorder, "seat")
	if f.stopped || f.versions[0].starts != 1 {
		t.Errorf("stopped: %v; starts: %d", f.stopped, f.versions[0].starts)
	}
	if f.tell(Ended{"j1"}); !f.stopped {
		t.Error("the set has not ended with its last schedule")
	}
}

func TestRoundEndsIfItsStepPanics(t *testing.T) {
	f := newSet(t, 1)
	f.spawned = nil
	f.tell(actor.Exited{Ref: ref("census set"), Err: errors.New("a bug")})
	f.fireNext()
	f.count(0)
}
