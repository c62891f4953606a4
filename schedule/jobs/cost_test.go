package jobs_test

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/memory"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/schedule/jobs"
)

// meter is a store that counts the reads of operators, and the bytes of the notes in them.
type meter struct {
	*memory.Store
	noFold        bool   // it ignores backend.NoteQuery.Fold
	beforeInspect func() // may be nil
	calls, bytes  atomic.Int64
}

func (m *meter) Behavior() actor.Behavior { return backend.ServeExtended(m) }

func (m *meter) count(entries []backend.NoteEntry) {
	m.calls.Add(1)
	for _, e := range entries {
		m.bytes.Add(int64(len(e.Name) + len(e.Note.Text)))
	}
}

func (m *meter) ListNotes(ctx context.Context, q backend.NoteQuery) (backend.NotePage, error) {
	if m.noFold {
		q.Fold = ""
	}
	page, err := m.Store.ListNotes(ctx, q)
	m.count(page.Entries)
	return page, err
}

func (m *meter) ReadNotes(ctx context.Context, names []string) ([]backend.NoteEntry, error) {
	entries, err := m.Store.ReadNotes(ctx, names)
	m.count(entries)
	return entries, err
}

func (m *meter) Inspect(ctx context.Context, names []string) ([]backend.Holder, error) {
	if m.beforeInspect != nil {
		m.beforeInspect()
	}
	m.calls.Add(1)
	return m.Store.Inspect(ctx, names)
}

// cost returns the calls and bytes that f causes.
func (m *meter) cost(f func()) (calls, bytes int64) {
	m.calls.Store(0)
	m.bytes.Store(0)
	f()
	return m.calls.Load(), m.bytes.Load()
}

// addTenants adds names of Once with many permanent keys. Each begins like the job "tenant".
func (f *fleet) addTenants(count int) {
	for i := range count {
		name := fmt.Sprint("tenant-", i)
		f.put(job.SummaryName(name), job.Summary{Name: name})
		for key := range 256 {
			f.put(job.KeyName(name, fmt.Sprint(key)), job.Completion{By: strings.Repeat("0123456789", 20)}.Text())
		}
	}
}

func TestOneJobCostsTheSameAmongMany(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		f.put(job.SummaryName("tenant"), job.Summary{Name: "tenant", Success: 1})
		m := &meter{Store: f.store, noFold: true}
		read := func() {
			must(jobs.New(m).List(ctx, "tenant"))
			wantError(t, errOf(jobs.New(m).List(ctx, "tenan")), jobs.ErrNotFound)
		}
		callsAlone, bytesAlone := m.cost(read)
		f.addTenants(10)
		if calls, bytes := m.cost(read); calls != callsAlone || bytes != bytesAlone || calls > 6 {
			t.Errorf("%d calls and %d bytes; alone it took %d and %d", calls, bytes, callsAlone, bytesAlone)
		}
	})
}

func TestListDoesNotTransferKeys(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		f.addTenants(10)
		m := &meter{Store: f.store}
		var all []jobs.Job
		calls, bytes := m.cost(func() { all = must(jobs.New(m).List(ctx)) })
		if len(all) != 10 || calls > 3 || bytes > 10*1000 {
			t.Errorf("%d jobs took %d calls and %d bytes", len(all), calls, bytes)
		}
		f.wantState("tenant-3", jobs.Unknown) // by its name, too
	})
}

// A name may have buckets, but no summary.
func TestBucketsRevealTheirName(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		f.put(job.BucketName("billing", "k"), "once 0123456789abcdef")
		if all := must(f.List(ctx)); len(all) != 1 || all[0].Kind != jobs.KindOnce {
			t.Errorf("got %+v, want one name of Once", all)
		}
		f.wantState("billing", jobs.Unknown)
	})
}

// Even a store that sends all keys in each search has little to do for an open page.
func TestPollerKeepsToItsBudget(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		f.addTenants(40)
		m := &meter{Store: f.store, noFold: true}
		c := must(simba.Open(ctx, m, options("page")...))
		defer c.Close(ctx)
		poller := jobs.NewPoller(c)
		poll := func() []jobs.Job {
			all, _, err := poller.Poll(ctx)
			return must(all, err)
		}
		const seconds = 120
		_, bytes := m.cost(func() {
			for range 10 * seconds {
				poll()
				time.Sleep(time.Second / 10)
			}
		})
		if bytes > seconds*250_000 {
			t.Errorf("polling moves %d bytes a second", bytes/seconds)
		}

		f.put(job.SummaryName("tenant-0"), job.Summary{Name: "tenant-0", Failure: 1})
		f.put(job.SummaryName("new"), job.Summary{Name: "new", Failure: 1})
		time.Sleep(time.Second)
		if all := poll(); all[len(all)-40].State != jobs.Failed {
			t.Errorf("a known job is still %+v", all[len(all)-40])
		}
		time.Sleep(30 * time.Second)
		if all := poll(); len(all) != 41 || all[0].Name != "new" {
			t.Errorf("the new job is not among %d", len(all))
		}
	})
}
