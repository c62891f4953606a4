package main

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/simbatest"
)

// TestBadNight has a failure, a crash and a deployment in one night, in virtual time.
func TestBadNight(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var (
			mu     sync.Mutex
			sent   []string
			calls  int
			sender = make(chan *simbatest.Process, 10) // the process of each call of send
		)
		cluster := simbatest.New(t)
		for _, name := range []string{"a", "b", "c"} {
			p := cluster.Start(name, simba.WithLease(time.Minute))
			err := scheduleInvoices(p.Client, invoiceEach(p.Client, func(ctx context.Context, key string) error {
				sender <- p
				select {
				case <-time.After(10 * time.Second):
				case <-ctx.Done():
					return ctx.Err()
				}
				mu.Lock()
				defer mu.Unlock()
				if calls++; calls == 2 {
					return errors.New("the mail server is down")
				}
				sent = append(sent, key)
				return nil
			}))
			if err != nil {
				t.Fatal(err)
			}
		}
		<-sender           // acme succeeds
		<-sender           // globex fails
		(<-sender).Crash() // initech
		if err := (<-sender).Close(t.Context()); err != nil {
			t.Error(err)
		}
		time.Sleep(time.Hour)

		mu.Lock()
		defer mu.Unlock()
		if want := []string{"2000-01-01/acme", "2000-01-01/globex", "2000-01-01/initech"}; !slices.Equal(sent, want) {
			t.Errorf("sent %q, want %q", sent, want)
		}
	})
}
