package sqlite

import (
	"testing"
	"time"

	"github.com/simba-go/simba/backend/internal/drivertest"
	"github.com/simba-go/simba/backend/internal/pollwatch"
)

func TestRaisedTokens(t *testing.T) {
	drivertest.CheckRaisedTokens(t, newStore(t, systemEnvironment()).Client)
}

// A standby polls less often the longer a name is held, so a raised token must not look new for days.
func TestRaisedTokenAges(t *testing.T) {
	now := time.Now()
	w := &watch{store: &Store{environment: environment{wall: func() time.Time { return now }}}}
	leases := []pollwatch.Lease{{Name: "n", Session: "s", Token: uint64(now.Add(48 * time.Hour).UnixMicro())}}
	for range 2 {
		w.noteOwners(leases)
		now = now.Add(time.Minute)
		w.noteOwners(leases)
		if got := w.heldFor(); got != time.Minute {
			t.Errorf("the name counts as held for %v, want a minute", got)
		}
		leases[0].Token++
	}
}
