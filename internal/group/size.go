package group

import (
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/observe"
)

// sizeReportInterval is the time between two reports of a different number of partitions.
const sizeReportInterval = time.Minute

// sizeReportDue is the timer for the next report in the wait with this number.
type sizeReportDue struct{ wait int }

// awaitSize tries to join again later, because other members use a different number of partitions.
// Without [Config.AwaitSize], that is a refusal, which the member reports while it lasts.
func (g *group) awaitSize(ctx actor.Context, err *SizeError) {
	g.joinFailed(ctx, err)
	if g.AwaitSize {
		return
	}
	isNew := g.snapshot.Refusal == nil
	g.snapshot.Refusal = err
	if isNew {
		g.joining.sizeWaits++
		g.reportSize(ctx)
	}
}

func (g *group) sizeReportDue(ctx actor.Context, m sizeReportDue) {
	if m.wait == g.joining.sizeWaits && g.isRefusedForSize() {
		g.reportSize(ctx)
	}
}

func (g *group) reportSize(ctx actor.Context) {
	g.joining.warned = true
	g.publish() // the receiver of the event may read the snapshot
	g.Sink(observe.GroupBlocked{Name: joinName(g.Name), Err: g.snapshot.Refusal})
	ctx.After(sizeReportInterval, sizeReportDue{g.joining.sizeWaits})
}

func (g *group) endSizeWait() {
	if g.isRefusedForSize() {
		g.snapshot.Refusal = nil
	}
}

func (g *group) isRefusedForSize() bool {
	_, ok := g.snapshot.Refusal.(*SizeError)
	return ok
}
