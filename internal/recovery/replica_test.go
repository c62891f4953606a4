package recovery_test

import (
	"testing"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/internal/recovery"
)

// story moves a replica through time, minute by minute.
type story struct {
	*testing.T
	recovery.Replica
	recovery.Situation
	now actor.Instant
}

func stalled(t *testing.T, cost time.Duration) *story {
	s := &story{T: t, Situation: recovery.Situation{HealthyPeer: true}}
	s.Stalled(s.now, cost)
	return s
}

// want checks the next change of the phase.
func (s *story) want(phase recovery.Phase, after time.Duration) {
	s.Helper()
	began, was := s.now, s.Phase()
	for s.Advance(s.now, s.Situation) == was && s.now.Sub(began) < after {
		s.now = s.now.Add(time.Minute)
	}
	if took := s.now.Sub(began); s.Phase() != phase || took != after {
		s.Fatalf("the phase is %v after %v, want %v after %v", s.Phase(), took, phase, after)
	}
}

func TestRestGrowsWithTheCost(t *testing.T) {
	stalled(t, time.Minute).want(recovery.OnTrial, 8*time.Minute)
	stalled(t, time.Hour).want(recovery.OnTrial, 8*time.Hour)
	stalled(t, 1000*time.Hour).want(recovery.OnTrial, 24*time.Hour)
}

func TestRestGrowsWithEachRepetition(t *testing.T) {
	s := stalled(t, time.Minute)
	for _, minutes := range []time.Duration{8, 16, 32, 64, 128, 256, 256} {
		s.Stalled(s.now, time.Minute) // a second piece of work, in the same rest
		s.want(recovery.OnTrial, minutes*time.Minute)
		s.Stalled(s.now, time.Minute)
	}
}

func TestOldStallIsForgotten(t *testing.T) {
	for healthy, rest := range map[time.Duration]time.Duration{64: 16, 65: 8} {
		s := stalled(t, time.Minute)
		s.Returned(s.now)
		s.want(recovery.Healthy, 8*time.Minute)
		s.want(recovery.Healthy, healthy*time.Minute)
		s.Stalled(s.now, time.Minute)
		s.want(recovery.OnTrial, rest*time.Minute)
	}
}

func TestHungFunctionExtendsTheRest(t *testing.T) {
	s := stalled(t, time.Minute)
	s.Situation = recovery.Situation{Hung: true}
	s.Returned(s.now)
	s.want(recovery.Resting, 48*time.Hour)
	s.Hung = false
	s.want(recovery.Healthy, 0)
}

func TestOnlyARepeatedTrialWaitsForARareRun(t *testing.T) {
	s := stalled(t, time.Minute)
	s.Returned(s.now - 1) // it began before the stall
	s.want(recovery.OnTrial, 8*time.Minute)
	s.want(recovery.Unproven, 8*time.Minute)
	s.want(recovery.Unproven, 24*time.Hour)
	s.Stalled(s.now, time.Minute) // the next night is a repetition
	s.want(recovery.OnTrial, 16*time.Minute)
	s.want(recovery.Healthy, 25*time.Hour)
}

func TestOnlyAReplicaThatWorksEndsItsRestForOthers(t *testing.T) {
	s := stalled(t, time.Minute)
	s.HealthyPeer = false
	s.want(recovery.OnTrial, 8*time.Minute)
	s.Stalled(s.now, time.Minute)
	s.Returned(s.now)
	s.want(recovery.Healthy, 2*time.Minute)
}

func TestTrialWithoutAShareIsShort(t *testing.T) {
	s := stalled(t, time.Minute)
	s.want(recovery.OnTrial, 8*time.Minute)
	s.NoShare = true
	s.want(recovery.Healthy, 2*time.Minute)
}
