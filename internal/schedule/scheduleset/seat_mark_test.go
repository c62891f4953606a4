package scheduleset

import (
	"slices"
	"testing"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/lock"
	"github.com/simba-go/simba/session"
)

// v0.16 plans no moves while a seat lacks this lease.
func TestSeatIsTakenWithItsPlanMark(t *testing.T) {
	census, _ := startCensus(t, new(census), 0)
	if len(census.spawned) != 1 {
		t.Fatalf("the census has started %v, want the lock of a seat", census.spawned)
	}
	seat := &recorder{t: t, actor: census.spawned[0]}
	seat.tell(actor.Started{})
	seat.ask(lock.Acquire{Once: true})
	joins, _ := take[session.Join](seat)
	if want := []string{"set:simba.seat.1", "set:simba.seat.1.plan"}; len(joins) != 1 || !slices.Equal(joins[0].Names, want) {
		t.Errorf("the lock asks for %+v, want the names %q", joins, want)
	}
}
