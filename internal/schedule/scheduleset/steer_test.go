package scheduleset

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/election"
	"github.com/simba-go/simba/internal/schedule"
	"github.com/simba-go/simba/session"
	"github.com/simba-go/simba/term"
)

// setWithHolders returns a set beside two peers, whose start is over.
func setWithHolders(t *testing.T, holders ...string) *fixture {
	f := newSet(t, len(holders))
	f.hold(holders...)
	f.roundsFor(4*interval, 2)
	f.round(3) // the first plan shuffles all queues
	f.round(2)
	f.requeued()
	f.surveys = 0
	return f
}

// hold gives j0, j1 and so on to these sessions.
func (f *fixture) hold(holders ...string) {
	f.holders = holders
	for i, holder := range holders {
		status := new(election.Snapshot)
		if holder == "me" {
			status.Status = election.Leader
			status.Term = term.New("job", "me", uint64(i+1), term.NewDeadline(f, actor.MaxInstant))
		}
		f.versions[i].job.Status.Store(status)
	}
}

func (f *fixture) requeued() (names []string) {
	messages, _ := take[session.Requeue](f.recorder)
	for _, m := range messages {
		names = append(names, m.Names...)
	}
	return names
}

// firstOffer goes through rounds until the process offers jobs. It returns how long they took.
func (f *fixture) firstOffer(peers int) (offered []string, after time.Duration) {
	began := f.now
	for len(offered) == 0 && f.now.Sub(began) < time.Hour {
		offered = f.round(peers)
	}
	return offered, f.now.Sub(began)
}

func TestThirdMemberGivesWayOnce(t *testing.T) {
	f := setWithHolders(t, "me", "peer0", "peer1", "peer1")
	f.roundsFor(time.Hour, 3)
	if got := f.requeued(); !slices.Equal(got, []string{"j3"}) {
		t.Errorf("the process gave way for %q, want j3", got)
	}
	if f.surveys != maxSurveys {
		t.Errorf("a set that stays uneven had %d surveys, want %d", f.surveys, maxSurveys)
	}
}

func TestTargetKeepsItsPlace(t *testing.T) {
	f := setWithHolders(t, "peer0", "peer1", "peer2", "peer2")
	f.round(3)
	f.hold("peer0", "peer1", "peer2", "me")
	f.roundsFor(time.Hour, 3)
	if got := f.requeued(); len(got) > 0 || f.surveys != 2 {
		t.Errorf("the process gave way for %q, and had %d surveys; want no job, and 2", got, f.surveys)
	}
}

func TestLeaderWaitsForTheThirdMembers(t *testing.T) {
	f := setWithHolders(t, "me", "me", "peer0", "peer1")
	got, after := f.firstOffer(3)
	if !slices.Equal(got, []string{"j1"}) || after < interval*7/4 || after > 4*interval {
		t.Errorf("%q were offered after %v, want the newest job after about two intervals", got, after)
	}
}

func TestDifferentJobMovesIfThePlannedOneNeverEnds(t *testing.T) {
	f := setWithHolders(t, "me", "me", "peer0", "peer1")
	f.versions[1].job.View.Store(&schedule.Snapshot{})
	if got, after := f.firstOffer(3); !slices.Equal(got, []string{"j0"}) || after > movePatience.of(interval)+3*interval {
		t.Errorf("%q were offered after %v", got, after)
	}
}

func TestJobsSpreadAlthoughSurveysFail(t *testing.T) {
	f := setWithHolders(t, "me", "me", "peer0", "peer1")
	f.surveyErr = errors.New("the store is slow")
	if got, after := f.firstOffer(3); len(got) != 1 || after > movePatience.of(interval)+3*interval {
		t.Errorf("%q were offered after %v", got, after)
	}
}

func TestStoreWithoutQueuesNeedsNoPlan(t *testing.T) {
	f := setWithHolders(t, "me", "me", "peer0", "peer1")
	f.Session.Store(&session.Snapshot{Session: "me", State: session.Live, Granted: lease})
	if got := f.round(3); len(got) != 1 || f.surveys > 0 {
		t.Errorf("%q were offered after %d surveys, want one job immediately", got, f.surveys)
	}
}

func TestFewMembersNeedNoPlan(t *testing.T) {
	f := setWithHolders(t, "me", "peer0", "peer1", "peer1")
	f.hold("me", "me", "me", "peer1")
	f.newcomers = map[int]string{0: "newcomer"}
	if got := f.round(fewMembers - 1); len(got) != 1 || f.surveys > 0 {
		t.Errorf("%q were offered after %d surveys, want one job immediately", got, f.surveys)
	}
}

// The plan leaves nothing to a process without a seat, so it would give away all of its jobs.
func TestProcessThatRestsFollowsNoPlan(t *testing.T) {
	f := setWithHolders(t, "me", "peer0", "peer1", "peer2", "peer3")
	f.stall(4)
	for range maxSurveys {
		if got := f.round(4); len(got) > 0 {
			t.Fatalf("%q were offered, but the process has only its share", got)
		}
	}
	f.hold("me", "me", "peer1", "peer2", "peer3")
	f.newcomers = map[int]string{0: "newcomer"}
	if got := f.round(4); len(got) != 1 {
		t.Errorf("%q were offered, want the job above the share immediately", got)
	}
}

func TestSurveyReadsAllBatches(t *testing.T) {
	const jobs = 2*backend.MaxBatch + 1
	v := &survey{set: ref("set"), unread: make([]string, jobs)}
	s := &recorder{t: t, actor: v}
	v.Config = s.config()
	s.tell(actor.Started{})
	for range 3 {
		read := wantSent[session.Inspect](s, "session")[0].Names
		s.tell(&backend.InspectAnswer{Holders: make([]backend.Holder, len(read))})
	}
	if got := wantSent[surveyed](s, "set")[0]; len(got.holders) != jobs {
		t.Errorf("the survey has %d of %d holders", len(got.holders), jobs)
	}
}

func TestOnlyAColdStartSpreadsWithoutAPlanInItsThirdRound(t *testing.T) {
	for seatAge, want := range map[time.Duration]int{interval: 1, 2 * interval: 0} {
		f := newSet(t, 4)
		f.now = f.now.Add(seatAge) // the token of the oldest seat is 0
		f.hold("me", "peer0", "peer1", "peer1")
		f.round(3)
		f.round(3)
		f.hold("me", "me", "peer1", "peer1")
		if got := f.round(3); len(got) != want {
			t.Errorf("beside a seat that is %v old, the process offered %q, want %d jobs", seatAge, got, want)
		}
	}
}

func TestRoundsAreEarlyJustAfterAMemberHasLeft(t *testing.T) {
	f := setWithHolders(t, "me", "peer0", "peer1", "peer1")
	f.round(4)
	var early []bool
	for range 5 {
		began := f.now
		f.round(3)
		early = append(early, f.now.Sub(began) == interval/2)
	}
	if want := []bool{true, true, true, false, false}; !slices.Equal(early, want) {
		t.Errorf("the early rounds are %v, want %v", early, want)
	}
}
