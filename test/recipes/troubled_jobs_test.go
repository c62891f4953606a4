//go:build unix

package recipes_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/internal/testkit/testtier"
)

// A troubledJob is long, fails or crashes. It runs with Reliable, beside a healthy job.
type troubledJob struct {
	name    string
	entries int // in a set; 0 means one
	options []simba.ScheduleOption
	run     func(context.Context, *pod) error
	lasts   time.Duration // the time of the test
	deploys bool          // all replicas are replaced, twice
	items   int           // that each job or entry must do, once each
	deaths  int           // for its first tick
	isStuck bool          // no tick can succeed
}

const batchSize = 200

var troubledJobs = []troubledJob{
	{name: "a long batch", run: runBatch, lasts: 3 * time.Minute, deploys: true, items: batchSize},
	{name: "a vendor with a limit", run: callVendor(0), lasts: 12 * time.Minute, entries: 30, items: 1},
	{name: "a vendor that was down", run: callVendor(6 * time.Minute), lasts: 22 * time.Minute, entries: 30, items: 1},
	{
		name: "a vendor with a limit, and a deadline", run: callVendor(0), lasts: 17 * time.Minute, entries: 30, items: 1,
		options: []simba.ScheduleOption{simba.RetryWithin(time.Hour)},
	},
	{name: "a fatal tick", run: killProcess, lasts: 30 * time.Minute, deaths: 8},
	{name: "each run is fatal", run: killProcess, lasts: 2 * time.Hour, deaths: 8, isStuck: true},
	{name: "runs die or fail", run: killOrFail, lasts: time.Hour, deaths: 8, isStuck: true},
	{
		name: "a tick that times out", run: hang, lasts: 17 * time.Minute,
		options: []simba.ScheduleOption{simba.RunTimeout(time.Minute), simba.RetryWithin(15 * time.Minute)},
	},
}

// runBatch sends invoices to a service that continues a request whose caller has stopped waiting.
func runBatch(ctx context.Context, p *pod) error {
	return invoiceEach(p.Client, func(ctx context.Context, key string) error {
		p.count(p.items, key)
		return sleep(ctx, 300*time.Millisecond)
	})(ctx, nil)
}

// callVendor calls a service that is down at first, and then accepts one call a second.
func callVendor(downFor time.Duration) func(context.Context, *pod) error {
	return func(ctx context.Context, p *pod) error {
		if time.Since(p.began) < downFor || p.count(p.calls, time.Now().Format(time.TimeOnly)) > 1 {
			return errors.New("429 Too Many Requests")
		}
		p.count(p.items, ctx.Value(jobKey{}).(string))
		return nil
	}
}

func killProcess(ctx context.Context, p *pod) error {
	if err := sleep(ctx, time.Second); err != nil {
		return err
	}
	p.count(p.deaths, simba.TickOf(ctx).Time.String())
	p.isDying.Store(true)
	return hang(ctx, p)
}

// killOrFail returns an error in every second attempt of a frequent job.
func killOrFail(ctx context.Context, p *pod) error {
	if p.interval < time.Minute && simba.TickOf(ctx).Attempt%2 == 0 {
		return errors.New("the query has timed out")
	}
	return killProcess(ctx, p)
}

func hang(ctx context.Context, _ *pod) error {
	<-ctx.Done()
	return ctx.Err()
}

func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func useManyCustomers(t *testing.T) {
	before := customers
	t.Cleanup(func() { customers = before })
	customers = nil
	for i := range batchSize {
		customers = append(customers, fmt.Sprint("customer-", i))
	}
}

func TestATroubledJobHarmsNothingElse(t *testing.T) {
	testtier.Long(t)
	useManyCustomers(t)
	for _, job := range troubledJobs {
		for _, interval := range []time.Duration{10 * time.Second, 24 * time.Hour} {
			for _, form := range []string{"alone", "in a set"} {
				t.Run(fmt.Sprint(job.name, "/", interval, "/", form), func(t *testing.T) {
					synctest.Test(t, func(t *testing.T) {
						k := newKubelet(t, job, interval, form == "in a set")
						k.supervise()
						k.judge()
					})
				})
			}
		}
	}
}

func (k *kubelet) judge() {
	k.mu.Lock()
	defer k.mu.Unlock()
	t, job := k.t, k.job
	if want := job.items * len(k.names); len(k.items) != want {
		t.Errorf("%d of %d items are done", len(k.items), want)
	}
	for item, times := range k.items {
		if times > 1 {
			t.Errorf("%s was done %d times", item, times)
		}
	}

	most := 0
	for _, deaths := range k.deaths {
		most = max(most, deaths)
	}
	if most != job.deaths || k.down > 0 {
		t.Errorf("up to %d deaths for a tick, want %d; no replica for %v", most, job.deaths, k.down)
	}

	// The healthy job can die with the fatal one, until their pauses part them.
	allowed := 15 * time.Second
	if job.deaths > 0 {
		allowed = 5 * time.Minute
	}
	if gap := max(k.longestGap, time.Since(k.lastHealthy)); gap > allowed {
		t.Errorf("the healthy job had no success for %v, want at most %v", gap, allowed)
	}
	if k.interval < job.lasts && !job.isStuck && len(k.continued) != len(k.names) {
		t.Errorf("%d of %d jobs have reached a later tick", len(k.continued), len(k.names))
	}
	t.Logf("the healthy job's longest gap: %v", k.longestGap)
}
