//go:build unix

package command

import (
	"context"
	"testing"
	"time"

	"github.com/simba-go/simba"
)

func TestTimeoutOfOnceIsShorterThanACall(t *testing.T) {
	const plain = "2000-01-01T00:00:00_24h0m0s"
	inVirtualTime(t, func(e *localEnv) {
		time.Sleep(2 * time.Hour)
		other := e.client("other")
		for key, work := range map[string]time.Duration{"complete": 0, "taken": time.Hour, plain: time.Hour} {
			go other.Once(e.t.Context(), "x", key, func(context.Context, *simba.Term) error {
				time.Sleep(work)
				return nil
			})
		}
		defer time.Sleep(time.Hour)
		time.Sleep(time.Second)
		cmd := e.vanishingCommand(0)
		vanish := e.before
		e.onCall(func(ctx context.Context, call string) error {
			time.Sleep(20 * time.Millisecond)
			return vanish(ctx, call)
		})
		const line, held = "once x --timeout 1ms ", `! simba: …timed out after 1ms…held by "other"…`
		e.expect(line+"--key free -- "+cmd, 127, "! simba: …no such file…")
		e.expect(line+"--key complete --skipped-code 3 -- true", 3)
		begun := time.Now()
		e.expect(line+"--key taken -- true", 75, held)
		e.expect(line+"--per 1d --tz UTC --period-start 01:00 -- true", 75, held)
		if took := time.Since(begun); took > time.Second {
			e.t.Errorf("two calls for a taken key took %v", took)
		}
		e.hang("Acquire")
		e.expect(line+"--key free --log-level error -- true", 69, "! simba: …timed out after 1ms…")
	})
}
