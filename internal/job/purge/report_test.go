package purge_test

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/simba-go/simba/internal/testkit/teststore"
)

const (
	deletedLine = "deleted the records of removed jobs"
	failedLine  = "cannot delete or update the records of a removed job"
)

func TestRoundLogsItsDeletionsOnce(t *testing.T) {
	simulate(t, func(c *cluster) {
		c.expire(c.daily("a"), c.daily("b"), c.daily("held"))
		_, err := c.start().client.Lock(c.Context(), "shop.held")
		c.check(err)
		time.Sleep(day + 2*round)
		c.wantLines(1, deletedLine)
		c.wantLines(1, "set=shop jobs=2")
		c.wantLines(0, failedLine)
	})
}

func TestDeletionThatAlwaysFailsIsLoggedDailyAndBlocksNoOther(t *testing.T) {
	simulate(t, func(c *cluster) {
		c.expire(c.daily("a"), c.daily("b"), c.daily("c"))
		c.hook = teststore.Before(func(_ context.Context, call *teststore.Call) error {
			if deletes(call) && strings.HasPrefix(call.Writes[0].Lease.Name, "shop.b") {
				return errors.New("refused")
			}
			return nil
		})
		c.start()
		time.Sleep(round)
		c.wantRecords("b b/runs")
		c.wantLines(1, "set=shop jobs=2")
		time.Sleep(day - round)
		c.wantLines(1, failedLine)
		c.wantLines(1, `name=shop.b err="simba: backend: write notes: refused"`)
		time.Sleep(2 * round)
		c.wantLines(2, failedLine)
	})
}

// The other processes may have lost their sessions too, and need the time to take their jobs again.
func TestDeletionsWaitForANewGraceAfterAnOutage(t *testing.T) {
	simulate(t, func(c *cluster) {
		c.expire(c.daily("a"), c.daily("b"), c.daily("c"), c.daily("d"), c.daily("e"), c.daily("f"), c.daily("g"))
		var isDown atomic.Bool
		c.hook = teststore.Before(func(ctx context.Context, _ *teststore.Call) error {
			if isDown.Load() {
				<-ctx.Done()
			}
			return ctx.Err()
		})
		c.start()
		time.Sleep(80 * time.Minute)
		isDown.Store(true)
		time.Sleep(70 * time.Minute)
		isDown.Store(false)
		time.Sleep(59 * time.Minute)
		c.wantLines(0, deletedLine)
		time.Sleep(round)
		c.wantRecords("")
	})
}
