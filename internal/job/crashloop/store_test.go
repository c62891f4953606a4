package crashloop_test

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/memory"
	"github.com/simba-go/simba/internal/client/access"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/testkit/testclock"
	"github.com/simba-go/simba/internal/testkit/teststore"
	"github.com/simba-go/simba/schedule/jobs"
	"github.com/simba-go/simba/simbatest"
)

const unrecorded = "cannot record the start"

// beforeNoteCalls runs check before each call for the record, and returns their number.
func (f *fleet) beforeNoteCalls(check func(context.Context) error) *atomic.Int64 {
	calls, name := new(atomic.Int64), job.StartsName("mailer")
	isRecord := func(w backend.NoteWrite) bool { return w.Lease.Name == name }
	hook := teststore.Before(func(ctx context.Context, c *teststore.Call) error {
		if c.NoteOf != name && !slices.ContainsFunc(c.Writes, isRecord) {
			return nil
		}
		calls.Add(1)
		return check(ctx)
	})
	f.cluster = simbatest.NewCluster(f.T, teststore.Intercept(f.store, hook))
	return calls
}

func TestATermCostsTwoWritesWhateverItsRestarts(t *testing.T) {
	withFleet(t, func(f *fleet) {
		calls := f.beforeNoteCalls(context.Cause)
		f.options = append(f.options, simba.OnReturn(simba.Restart))
		f.add()
		for range 20 {
			f.next(0, takeover).result <- nil
		}
		time.Sleep(5 * time.Minute)
		if held := must(f.store.Inspect(f.Context(), nil)); calls.Load() != 2 || len(held) != 1 {
			f.Errorf("got %d calls and the leases %v", calls.Load(), held)
		}
	})
}

func TestWithoutTheOptionNothingIsRecorded(t *testing.T) {
	withFleet(t, func(f *fleet) {
		calls := f.beforeNoteCalls(context.Cause)
		f.options = nil
		f.startAndKill(5)
		if calls.Load() != 0 {
			f.Errorf("got %d calls", calls.Load())
		}
	})
}

func TestTheTaskRunsIfTheStoreFails(t *testing.T) {
	for name, fault := range map[string]func(context.Context) error{
		"full":     func(context.Context) error { return errors.New("no space left") },
		"no notes": func(context.Context) error { return backend.ErrNoNotes },
		"slow": func(ctx context.Context) error {
			<-ctx.Done()
			return ctx.Err()
		},
	} {
		t.Run(name, func(t *testing.T) {
			withFleet(t, func(f *fleet) {
				calls := f.beforeNoteCalls(fault)
				f.add()
				f.next(0, 6*time.Second)
				time.Sleep(3 * time.Minute)
				calls.Store(0)
				time.Sleep(time.Minute)
				if calls.Load() != 0 {
					f.Error("the calls go on")
				}
				f.wantLines(unrecorded, 1)
			})
		})
	}
}

func TestAProgramKeepsItsRecordUnderTheReservedName(t *testing.T) {
	withFleet(t, func(f *fleet) {
		save := func(ctx context.Context, t *simba.Term) error { return t.SaveCheckpoint(ctx, []byte("7")) }
		old := f.process()
		access.Of(old.Client).MarkAsTool() // v0.16 lets a program take the name
		if err := old.WithLock(f.Context(), job.StartsName("mailer"), save); err != nil {
			f.Fatal(err)
		}
		want := f.record()
		f.add()
		f.next(0, time.Second)
		time.Sleep(2 * time.Minute)
		if got := f.record(); got != want {
			f.Errorf("got %q, want %q", got, want)
		}
		f.wantLines(unrecorded, 1)
	})
}

func TestTheTaskRunsIfAProgramHoldsTheReservedName(t *testing.T) {
	withFleet(t, func(f *fleet) {
		old := f.process()
		access.Of(old.Client).MarkAsTool() // v0.16 lets a program take the name
		lock := must(old.Lock(f.Context(), job.StartsName("mailer")))
		defer lock.Release(f.Context())
		f.add()
		f.next(0, 6*time.Second)
	})
}

func TestCopyKeepsTheCountAndForgetRemovesIt(t *testing.T) {
	withFleet(t, func(f *fleet) {
		f.reachPause()
		f.newest().Close(f.Context())
		target := memory.New(memory.WithClock(testclock.New(f.T)))
		must(jobs.Copy(f.Context(), f.store, target, jobs.CopyOptions{}))
		must(f.operator.Forget(f.Context(), "mailer", jobs.ForgetOptions{}))
		if got := f.record(); got != "" {
			f.Errorf("Forget has left %q", got)
		}
		f.store, f.cluster = target, simbatest.NewCluster(f.T, target)
		f.add()
		f.next(takeover, 80*time.Second)
		f.wantDeaths(3)
	})
}
