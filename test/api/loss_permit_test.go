package api_test

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/internal/slots"
	"github.com/simba-go/simba/internal/testkit/teststore"
	"github.com/simba-go/simba/schedule/jobs"
)

// limitedJob has runs of a minute that need the only permit of "vendor", and use their whole term.
func limitedJob(running *atomic.Int32, opts ...simba.ScheduleOption) func(*lossReplica) {
	return func(r *lossReplica) {
		must(r.Schedule("job", tenMinutes, func(ctx context.Context, t *simba.Term) error {
			running.Add(1)
			defer running.Add(-1)
			select {
			case <-t.Context().Done(): // it finishes its work during a handover
				return ctx.Err()
			case <-time.After(time.Minute):
				return r.run(ctx, t)
			}
		}, append(opts, simba.LimitRuns("vendor", 1))...))
	}
}

// holdVendor holds the permit until a moment, and expects no run meanwhile.
func (s *lossStory) holdVendor(r *lossReplica, moment string, running *atomic.Int32) {
	s.Helper()
	permit := must(r.Semaphore("vendor", 1).Acquire(s.Context()))
	for end := s.midnight.Add(must(time.ParseDuration(moment))); time.Now().Before(end); time.Sleep(time.Second) {
		if running.Load() > 0 {
			s.Fatalf("at %v: a run goes on beside the holder of the only permit", time.Since(s.midnight))
		}
	}
	permit.Release(s.Context())
}

func TestRunEndsWithItsPermit(t *testing.T) {
	for name, c := range map[string]struct {
		opts  []simba.ScheduleOption
		runs  string
		state jobs.State
	}{
		"default":  {nil, "", jobs.Failed},
		"Reliable": {[]simba.ScheduleOption{simba.Reliable()}, "a@10m0s", jobs.OK},
	} {
		tellLoss(t, name, func(s *lossStory) {
			var running atomic.Int32
			s.replica("a", limitedJob(&running, c.opts...))
			b := s.replica("b", func(*lossReplica) {})
			s.outage("10m1s", "10m2s", s.backupAt("9m59.9s"))
			s.holdVendor(b, "12m", &running)
			s.until("15m")
			if j := must(s.operator.List(s.Context(), "job"))[0]; s.runs.String() != c.runs || j.State != c.state {
				s.Errorf("got the runs %q and %+v; want %q and the state %s", s.runs.String(), j, c.runs, c.state)
			}
		})
	}
}

// The next holder begins when the deadline has passed that the permit had before the operator came.
func TestRunEndsWithAPermitThatAnOperatorFrees(t *testing.T) {
	tellLoss(t, "free", func(s *lossStory) {
		var running atomic.Int32
		s.replica("a", limitedJob(&running))
		b := s.replica("b", func(*lossReplica) {})
		s.until("10m1s")
		slot := slots.LeasesOf("vendor", slots.Permit).Slot(0)
		left := must(s.Memory.Inspect(s.Context(), []string{slot}))[0].Remaining
		s.Memory.Remove(slot)
		time.Sleep(left)
		s.holdVendor(b, "12m", &running)
	})
}

// The permit is lost while the store is slow to take the note that precedes the run.
func TestAttemptWaitsAgainForAPermitThatItHasLost(t *testing.T) {
	for name, c := range map[string]struct{ note, runs string }{
		"tick":    {"tick ", "a@10m0s"},
		"request": {`"started"`, "a@5m0s"},
	} {
		tellLoss(t, name, func(s *lossStory) {
			var running atomic.Int32
			a, b := s.replica("a", limitedJob(&running)), s.replica("b", func(*lossReplica) {})
			refused := make(chan struct{}, 1)
			refuses := func(call *teststore.Call) bool {
				if !strings.Contains(fmt.Sprint(call.Note, call.Writes), c.note) {
					return false
				}
				select {
				case refused <- struct{}{}:
				default:
				}
				return true
			}
			a.refuses.Store(&refuses)
			end, check := "12m", "15m"
			if name == "request" {
				s.until("5m")
				go func() { must(s.operator.Run(s.Context(), "job", jobs.RunOptions{})) }()
				end, check = "7m", "9m"
			}
			<-refused
			s.Memory.Remove(slots.LeasesOf("vendor", slots.Permit).Slot(0))
			time.AfterFunc(lease/2, func() { a.refuses.Store(nil) })
			s.holdVendor(b, end, &running)
			s.wantAt(check, c.runs, "job", jobs.OK)
		})
	}
}
