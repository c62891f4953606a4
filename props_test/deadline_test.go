package props_test

import (
	"math/big"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/simba-go/simba/actor"
	_ "github.com/simba-go/simba/internal/testkit/testseed/rapidseed"
	"github.com/simba-go/simba/session"
)

const billion = 1_000_000_000

// reading returns what a clock shows at a true time. The clock has shown epoch at true time
// zero, and runs at a rate in parts per billion. The result is rounded down, like that of
// every clock with whole nanoseconds.
func reading(epoch actor.Instant, rate int64, at time.Duration) actor.Instant {
	n := new(big.Int).Mul(big.NewInt(int64(at)), big.NewInt(rate))
	n.Div(n, big.NewInt(billion)) // towards minus infinity
	return epoch.Add(time.Duration(n.Int64()))
}

// TestDeadlineComesBeforeExpiry is R9, for all valid parameters: as long as the rates of
// the two clocks differ by at most drift, the client's deadline passes before the store
// lets the session expire, each by its own clock. That is true for any duration of the
// request and its answer, and for any offset of the clocks. It does not need the margin.
func TestDeadlineComesBeforeExpiry(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		const century = 100 * 365 * 24 * time.Hour
		drift := rapid.OneOf(rapid.Int64Range(0, 1000), rapid.Int64Range(0, billion/2-1), rapid.Just[int64](billion/2-1)).Draw(t, "drift")
		lease := rapid.OneOf(rapid.Int64Range(2, 100), rapid.Int64Range(2, int64(time.Hour)), rapid.Int64Range(2, int64(century))).Draw(t, "lease")
		p := session.Params{Lease: time.Duration(lease), RenewInterval: 1, MinBackoff: 1, Drift: float64(drift) / billion}
		if p.Validate() != nil {
			t.Skip("invalid parameters")
		}
		granted := time.Duration(rapid.Int64Range(1, lease).Draw(t, "granted"))
		epochs := rapid.Int64Range(-int64(century), int64(century))
		client, store := actor.Instant(epochs.Draw(t, "the client's clock")), actor.Instant(epochs.Draw(t, "the store's clock"))
		rate := rapid.Int64Range(billion-drift, billion).Draw(t, "rate of the client's clock")
		took := time.Duration(rapid.Int64Range(0, int64(time.Hour)).Draw(t, "request"))

		deadline := p.ClockBound().Deadline(client, granted) // the request is sent at true time zero
		// The store's clock has the true rate. It may show a nanosecond less than has
		// passed, so a session may expire late, but not early.
		expires := reading(store, billion, took).Add(granted)
		at := expires.Sub(store)
		if now := reading(client, rate, at); now.Before(deadline) {
			t.Fatalf("the session expires after %d ns, when the client's clock shows %d, want its deadline %d before that", at, now, deadline)
		}
	})
}
