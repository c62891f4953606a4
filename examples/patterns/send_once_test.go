package patterns

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/examples/internal/badinput"
	"github.com/simba-go/simba/simbatest"
)

// sendNight has the first customer's invoice call bad, and returns how often it does so.
func sendNight(t *testing.T, bad func() error) (attempts int64) {
	var sent, tried atomic.Int64
	send := func(_ context.Context, key string) error {
		if key == "acme" {
			tried.Add(1)
			return bad()
		}
		sent.Add(1)
		return nil
	}
	cluster := simbatest.New(t)
	for _, name := range []string{"a", "b", "c"} {
		p := cluster.Start(name, simba.WithLease(time.Minute))
		sendAll := func(ctx context.Context, _ *simba.Term) (err error) {
			for _, key := range []string{"acme", "globex", "initech"} {
				err = errors.Join(err, sendOnce(ctx, p.Client, key, send))
			}
			return err
		}
		if _, err := p.Schedule("invoices", simba.Rate(day), sendAll, simba.Retry(5, time.Minute)); err != nil {
			t.Fatal(err)
		}
	}
	for _, wait := range []time.Duration{6 * time.Minute, time.Hour} {
		time.Sleep(wait)
		if sent.Load() != 2 {
			t.Errorf("at %v, %d other invoices were sent, want 2", time.Now(), sent.Load())
		}
	}
	return tried.Load()
}

func TestBadInvoiceIsRetriedAndBlocksNoOther(t *testing.T) {
	test := func(t *testing.T, bad func() error) {
		if attempts := sendNight(t, bad); attempts < 2 {
			t.Errorf("the bad invoice had %d attempts", attempts)
		}
	}
	badinput.Test(t, test)
	synctest.Test(t, func(t *testing.T) { test(t, func() error { panic("no address") }) })
}

func TestInvoiceThatIgnoresItsTimeoutIsSentOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		attempts := sendNight(t, func() error {
			time.Sleep(11 * time.Minute)
			return nil
		})
		if attempts != 1 {
			t.Errorf("the slow invoice was sent %d times", attempts)
		}
	})
}
