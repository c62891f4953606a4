package schedule_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/schedule/jobs"
)

// failsWith returns work whose attempts return errs, wrapped, and then succeed.
func failsWith(errs ...error) work {
	return func(ctx context.Context) error {
		if attempt := simba.TickOf(ctx).Attempt; attempt <= len(errs) {
			return fmt.Errorf("sending: %w", errs[attempt-1])
		}
		return nil
	}
}

func (f *fleet) job() jobs.Job { return must(f.List(ctx))[0] }

func (f *fleet) logged(text string) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return strings.Contains(f.warnings.String(), text)
}

func TestMarksKeepTheError(t *testing.T) {
	for _, err := range []error{simba.Permanent(errDown), simba.RetryAfter(minute, errDown)} {
		if !errors.Is(err, errDown) || err.Error() != "down" {
			t.Errorf("got %v, want the error and its text", err)
		}
	}
	if simba.Permanent(nil) != nil || simba.RetryAfter(minute, nil) != nil {
		t.Error("a mark has turned a success into an error")
	}
}

func TestPermanentGivesUpOnlyItsTick(t *testing.T) {
	inFleet(t, func(f *fleet) {
		f.start("a", simba.Rate(10*minute), failsWith(errDown, simba.Permanent(errDown)), simba.Retry(5, minute))
		f.until(9 * minute)
		if j := f.job(); j.State != jobs.Failed || j.Error != "sending: down" || !f.logged("permanent=true") {
			t.Errorf("the job is %+v, and the log has:\n%s", j, &f.warnings)
		}
		f.until(10 * minute)
		f.wantRuns("00:00 a 00:00 #1", "00:01 a 00:00 #2", "00:10 a 00:10 #1")
	})
}

func TestPermanentEndsARequest(t *testing.T) {
	inFleet(t, func(f *fleet) {
		f.start("a", onRequest, failsWith(simba.Permanent(errDown)), simba.Retry(5, minute))
		f.Run(ctx, "report", jobs.RunOptions{}) // it may report the failure
		f.until(5 * minute)
		f.wantRuns("00:00 a 00:00 #1")
		if j := f.job(); j.State != jobs.Failed || j.Requests != 0 {
			t.Errorf("the job is %+v, want a failure without an open request", j)
		}
	})
}

func TestRetryAfterReplacesOneBackoffUnderAnyLeader(t *testing.T) {
	for _, when := range []simba.When{simba.Rate(time.Hour), onRequest} {
		inFleet(t, func(f *fleet) {
			w := failsWith(simba.RetryAfter(10*minute, errDown), errDown, simba.RetryAfter(minute, errDown), simba.RetryAfter(0, errDown))
			retry := simba.Retry(4, 2*minute)
			p := f.start("a", when, w, retry)
			if when == onRequest {
				f.request()
			}
			for i, crash := range []time.Duration{3 * minute, 11 * minute, 14*minute + 20*second} {
				f.until(crash)
				p.Crash()
				p = f.start(string(rune('b'+i)), when, w, retry)
			}
			f.until(40 * minute)
			f.wantRuns("00:00 a 00:00 #1", "00:10 b 00:00 #2", "00:14 c 00:00 #3", "00:15 d 00:00 #4")
		})
	}
}

func TestRetryAfterKeepsToRetryWithin(t *testing.T) {
	inFleet(t, func(f *fleet) {
		w := failsWith(simba.RetryAfter(6*minute, errDown))
		f.start("a", simba.Rate(time.Hour), w, simba.Retry(5, minute), simba.RetryWithin(5*minute))
		f.until(7 * minute)
		f.wantRuns("00:00 a 00:00 #1")
		if !f.logged("too_late=true") {
			t.Errorf("the log has:\n%s", &f.warnings)
		}
	})
}

// A child process that the context has killed does not return the context's error.
func TestLogAgreesWithTheRecordAboutAStoppedRun(t *testing.T) {
	killed := func(ctx context.Context) error {
		<-ctx.Done()
		return simba.Permanent(errors.New("signal: killed"))
	}
	for i, opts := range [][]simba.ScheduleOption{{simba.Retry(3, minute)}, {simba.Retry(1, minute)}, {simba.Durable()}, nil} {
		inFleet(t, func(f *fleet) {
			a := f.start("a", nightly, killed, opts...)
			f.start("b", nightly, succeeds, opts...)
			f.until(4 * minute)
			a.Close(ctx)
			f.until(5 * minute)
			recorded := f.record().Failure != 0
			if logged := f.logged("a run of a schedule failed"); logged != recorded || recorded != (i > 0) {
				t.Errorf("options %d: a failure is logged: %t, and recorded: %t", i, logged, recorded)
			}
		})
	}
}
