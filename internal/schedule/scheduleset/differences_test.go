package scheduleset

import (
	"slices"
	"testing"
	"time"

	"github.com/simba-go/simba/internal/schedule"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/session"
)

func TestWhichHoldersListAJob(t *testing.T) {
	for _, tt := range []struct {
		name, record     string
		isOpen, isListed bool
	}{
		{"it waits for a tick", ofThisSet, true, true},
		{"it has begun a run since the job was found", `{"set":"set","attempt":1,"running":true,"began":100}`, true, true},
		{"it finishes an earlier run", `{"set":"set","attempt":1,"running":true,"began":99}`, true, false},
		{"the job belongs to no set", `{}`, false, false},
		{"the name has no record", "", false, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			s := startRetirement(t, &retirement{open: map[string]bool{"j": true}, suspects: map[string]schedule.Moment{"j": 100}})
			s.answerReads(true, "")
			s.answerRecords(tt.record)
			if got := wantSent[retired](s, "set")[0]; got.open["j"] != tt.isOpen || (len(got.elsewhere) > 0) != tt.isListed {
				t.Errorf("got %+v", got)
			}
		})
	}
}

// nextRetirement completes a census beside one peer, and returns the retirement that follows.
func (f *fixture) nextRetirement() (*retirement, bool) {
	f.t.Helper()
	for len(f.spawned) == 0 {
		f.fireNext()
	}
	f.count(1)
	return step[*retirement](f.recorder)
}

// setWithoutItsJob returns a set that has just dropped j0, whose schedule has not ended yet.
func setWithoutItsJob(t *testing.T) *fixture {
	f := newSet(t, 1)
	f.round(1)
	f.ask(Update{})
	return f
}

func TestUnlistedJobIsWatchedFromTheStartOfItsRead(t *testing.T) {
	f := setWithoutItsJob(t)
	r, ok := f.nextRetirement()
	if !ok || r.mustScan || !r.open["j0"] {
		t.Fatalf("got the retirement %+v, want one that reads only j0", r)
	}
	began := f.now
	f.now = f.now.Add(time.Second)
	f.tell(retired{open: r.open})
	if got := wantSent[session.Watch](f.recorder, "session")[0]; got.Name != "j0" || got.ReadAt != began {
		t.Errorf("got %+v, want a watch of j0 from %v", got, began)
	}
}

func TestJobIsNoSuspectDuringItsLastRunHere(t *testing.T) {
	f := setWithoutItsJob(t)
	for end := f.now.Add(2 * longestDifference); f.now < end; {
		r, ok := f.nextRetirement()
		if !ok || len(r.suspects) > 0 {
			t.Fatalf("got the retirement %+v, want one without suspects", r)
		}
		f.tell(retired{open: r.open})
	}
}

func TestWarningNamesOnlyAJobThatIsStillUnlisted(t *testing.T) {
	for isBack, want := range map[bool][]observe.Event{
		false: {ListsDiffer{Set: "set", Name: "j0", Holder: "peer", Jobs: 1}},
		true:  nil,
	} {
		f := setWithoutItsJob(t)
		r, _ := f.nextRetirement()
		if isBack {
			f.ask(f.list())
		}
		f.tell(retired{open: r.open, elsewhere: []listedElsewhere{{"j0", "peer"}}})
		if !slices.Equal(f.events, want) {
			t.Errorf("the job is back: %t; got the events %v, want %v", isBack, f.events, want)
		}
	}
}

func TestNewMemberWaitsBeforeItSearchesForTheJobsOfOthers(t *testing.T) {
	f := newSet(t, 1)
	f.now = f.now.Add(time.Hour) // the clock of a process does not start at zero
	began := f.now
	for f.now.Sub(began) < 2*leastScanPause {
		if r, ok := f.nextRetirement(); ok && r.mustScan {
			break
		}
	}
	if wait := f.now.Sub(began); wait < leastScanPause || wait > leastScanPause+longestPause.of(interval) {
		t.Errorf("the first search begins after %v, want the first round after %v", wait, leastScanPause)
	}
}
