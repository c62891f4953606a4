package main

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend/memory"
	"github.com/simba-go/simba/simbatest"
)

func TestBadCustomerBlocksNoOther(t *testing.T) {
	for _, hangs := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			var sent, failed atomic.Int64
			p := simbatest.New(t).Start("a", simba.WithLease(time.Hour))
			err := scheduleInvoices(p.Client, invoiceEach(p.Client, func(ctx context.Context, key string) error {
				if !strings.HasSuffix(key, "/acme") {
					sent.Add(1)
					return nil
				}
				failed.Add(1)
				if hangs {
					<-ctx.Done()
				}
				return errors.New("not sent")
			}))
			if err != nil {
				t.Fatal(err)
			}
			time.Sleep(12 * time.Hour)
			synctest.Wait()
			if got := sent.Load(); got != 2 {
				t.Errorf("hangs=%v: sent %d invoices, want 2", hangs, got)
			}
			if got := failed.Load(); got != 8 {
				t.Errorf("hangs=%v: the bad invoice had %d attempts, want 8", hangs, got)
			}
		})
	}
}

// When summer time starts, 01:00 in Berlin comes twice on one date in UTC.
func TestNightIsTheLocalDate(t *testing.T) {
	client, err := simba.Open(t.Context(), memory.New())
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close(t.Context())
	for hour, want := range map[int]string{0: "2000-03-26", 23: "2000-03-27"} {
		var keys []string
		job := invoiceEach(client, func(_ context.Context, key string) error {
			keys = append(keys, key)
			return nil
		})
		tick := simba.Tick{Time: time.Date(2000, 3, 26, hour, 0, 0, 0, time.UTC)}
		err := job(simbatest.WithTick(t.Context(), tick), nil)
		if err != nil || !slices.Contains(keys, want+"/acme") {
			t.Errorf("%v: got %q, %v; want the keys of %s", tick.Time, keys, err, want)
		}
	}
}

// An outage keeps the record of a sent invoice from the store, so that invoice may be sent again.
func TestTheErrorNamesAnUnconfirmedInvoice(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, results := simbatest.New(t).Start("a"), make(chan error, 1)
		job := invoiceEach(p.Client, func(context.Context, string) error {
			p.Disconnect()
			return nil
		})
		_, err := p.Schedule("invoices", simba.Rate(time.Hour), func(ctx context.Context, t *simba.Term) error {
			err := job(ctx, t)
			results <- err
			return err
		}, simba.Reliable())
		if err != nil {
			t.Fatal(err)
		}
		if err := <-results; !errors.Is(err, simba.ErrUnknownOutcome) || !strings.Contains(err.Error(), "/acme") {
			t.Errorf("got %v", err)
		}
		p.Crash()
	})
}
