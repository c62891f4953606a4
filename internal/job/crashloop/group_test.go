package crashloop_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/schedule/jobs"
	"github.com/simba-go/simba/simbatest"
)

// join starts a member of a group, and reports the starts of partition 2.
func (f *fleet) join() *simbatest.Process {
	p := f.process()
	must(p.Share("orders", 6, func(ctx context.Context, partition int, t *simba.Term) error {
		if partition == 2 {
			f.starts <- start{by: p, term: t}
		}
		<-ctx.Done()
		return ctx.Err()
	}, simba.CrashBackoff()))
	return p
}

func TestHealthyPartitionsGetAwayFromAFatalOne(t *testing.T) {
	withFleet(t, func(f *fleet) {
		f.join() // the only member, so all partitions die together
		for range 7 {
			f.next(0, 7*time.Minute).by.Crash()
			f.join()
		}
		time.Sleep(time.Minute)
		for _, j := range must(f.operator.List(f.Context(), "orders"))[1:] {
			isFatal := j.Name == "orders:2"
			if j.NeedsAttention() != isFatal || isFatal && !strings.Contains(j.Error, "7 of its starts") {
				f.Errorf("got %+v", j)
			}
		}
		must(f.operator.StepDown(f.Context(), "orders:2", jobs.StepDownOptions{}))
		f.next(0, 6*time.Second)
		time.Sleep(2 * time.Minute)
		if listed := must(f.operator.List(f.Context())); len(listed) != 0 {
			f.Errorf("after the repair, got %+v", listed)
		}
	})
}

func TestAKillBeforeTheHandoverOfAClosingMemberIsNoDeath(t *testing.T) {
	withFleet(t, func(f *fleet) {
		f.join()
		for range 5 {
			f.join()
			time.Sleep(25 * time.Second)
			s := f.next(0, takeover)
			for len(f.starts) > 0 {
				s = <-f.starts
			}
			go s.by.Close(f.Context())
			time.Sleep(100 * time.Millisecond)
			s.by.Crash()
		}
		f.wantLines(hint, 0)
	})
}

func TestAScheduleIsRefused(t *testing.T) {
	withFleet(t, func(f *fleet) {
		work := func(context.Context, int, *simba.Term) error { return nil }
		_, err := f.process().Share("orders", 6, work, simba.CrashBackoff(), simba.OnSchedule(simba.Rate(time.Hour)))
		if err == nil || !strings.Contains(err.Error(), "Reliable") {
			f.Errorf("got %v", err)
		}
	})
}

func TestAKillBeforeTheHandoverOfALeavingMemberIsNoDeath(t *testing.T) {
	withFleet(t, func(f *fleet) {
		work := func(ctx context.Context, _ int, _ *simba.Term) error {
			<-ctx.Done()
			return ctx.Err()
		}
		f.join()
		for range 5 {
			p := f.process()
			g := must(p.Share("orders", 6, work, simba.CrashBackoff()))
			time.Sleep(25 * time.Second)
			go g.Leave(f.Context())
			time.Sleep(100 * time.Millisecond)
			p.Crash()
		}
		f.wantLines(hint, 0)
	})
}
