package failover

import (
	"context"
	"strings"
	"testing"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/internal/client/access"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/job/cronnote"
)

// damage gives a lease a note that is not JSON.
func (m *machine) damage(lease string) {
	save := func(ctx context.Context, t *simba.Term) error { return t.SaveCheckpoint(ctx, []byte("x")) }
	access.Of(m.client).MarkAsTool()
	m.cluster.check(m.client.WithLock(m.cluster.Context(), lease, save))
}

func TestUnreadableRecordsAreNamed(t *testing.T) {
	for _, lease := range []string{cronnote.ActiveName("shop"), job.RunsName("shop.tick")} {
		simulate(t, func(c *cluster) {
			a := c.connect("a")
			a.damage(lease)
			a.start(minutely)
			c.until("1m30s")
			c.wantStarts("tick 1m0s a")
			if n := strings.Count(c.logged(), "record="+lease); n != 1 {
				c.Errorf("the log names %s %d times, want once", lease, n)
			}
		})
	}
}

func TestControlThatIsDamagedLaterIsNamed(t *testing.T) {
	simulate(t, func(c *cluster) {
		control := job.ControlName("shop.tick")
		a := c.start("a", minutely)
		c.until("30s")
		a.damage(control)
		a.Update(a.lines(minutely)) // reads the controls again
		c.until("2m30s")
		c.wantStarts("tick 1m0s a", "tick 2m0s a")
		if !strings.Contains(c.logged(), "cannot read the record "+control) {
			c.Errorf("no warning names %s", control)
		}
	})
}
