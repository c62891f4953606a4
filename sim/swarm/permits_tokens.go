package swarm

import (
	"strconv"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend/memory"
)

// tokens makes the reference store count the tokens of each name separately, as real stores do: always
// if tokens are not times, and otherwise from a raise until the clock has caught up.
type tokens struct {
	clock   uint64            // the latest time of a grant; 0 if tokens are not times
	floor   uint64            // of the last raise
	ceiling uint64            // above all tokens that were counted from floor
	offsets map[string]uint64 // how far the count of a name is above floor
}

// config returns the configuration of such a store. wall is nil if tokens are not times.
func (t *tokens) config(wall func(actor.Instant) uint64) memory.Config {
	return memory.Config{
		Wall: func(now actor.Instant) uint64 {
			if wall != nil {
				t.clock = max(t.clock, wall(now))
			}
			if t.counting() {
				return t.floor
			}
			return t.clock
		},
		TokenOffset: func(name string) uint64 {
			if t.counting() {
				return t.offsets[name]
			}
			return 0
		},
	}
}

func (t *tokens) counting() bool { return t.clock < t.ceiling }

// raiseTokens raises all tokens, and draws a new order for those of the queue and the slots.
func (s *Simulation) raiseTokens(slots int) {
	const maxGrants = 100_000 // between two raises
	spread := int64(1000)     // names have had different numbers of grants
	if s.CountsTokens {
		spread = 10_000_000 // such tokens may differ as much as times do
	}
	t := &s.permits.tokens
	t.floor = max(t.clock, t.ceiling) + uint64(s.upTo("lead of the tokens", 2*lease)/time.Microsecond)
	t.ceiling = t.floor + uint64(spread) + maxGrants
	t.offsets = map[string]uint64{s.permits.leaseName("queue"): uint64(s.Choose("count of the queue", spread))}
	for i := range slots {
		t.offsets[s.permits.leaseName(strconv.Itoa(i))] = uint64(s.Choose("count of a slot", spread))
	}
}
