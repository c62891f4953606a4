package taskresult_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/schedule/jobs"
	"github.com/simba-go/simba/simbatest"
)

var quiet = simba.WithLogger(slog.New(slog.DiscardHandler))

// share starts a member whose first partition runs task. The others only wait.
func share(t *testing.T, p *simbatest.Process, task func(context.Context) error, opts ...simba.ShareOption) {
	_, err := p.Share("orders", 8, func(ctx context.Context, partition int, _ *simba.Term) error {
		if partition == 0 {
			return task(ctx)
		}
		return work(ctx)
	}, opts...)
	if err != nil {
		t.Fatal(err)
	}
}

func work(ctx context.Context) error {
	<-ctx.Done()
	return ctx.Err()
}

func failAfter(d time.Duration) func(context.Context) error {
	return func(ctx context.Context) error {
		select {
		case <-time.After(d):
			return errors.New("the message has timed out")
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func isFailed(t *testing.T, p *simbatest.Process) bool {
	found, err := jobs.Lookup(t.Context(), p.Client, "orders:0")
	if err != nil {
		t.Fatal(err)
	}
	return found[0].State == jobs.Failed
}

func TestPartitionStaysFailedWhileItMoves(t *testing.T) {
	for _, timeout := range []time.Duration{7 * time.Second, 30 * time.Second, 2 * time.Minute} {
		synctest.Test(t, func(t *testing.T) {
			cluster := simbatest.New(t)
			operator := cluster.Start("operator")
			for i := range 4 {
				share(t, cluster.Start(fmt.Sprint(i), quiet), failAfter(timeout))
			}
			time.Sleep(3*timeout + 20*time.Second)
			for range 100 {
				time.Sleep(timeout / 7)
				if !isFailed(t, operator) {
					t.Fatalf("with a timeout of %v, the partition looks healthy at %v", timeout, time.Now())
				}
			}
		})
	}
}

func TestProbationOfARepairedRelease(t *testing.T) {
	const s, m = time.Second, time.Minute
	for name, c := range map[string]struct{ failAfter, off, probation time.Duration }{
		"one failure":    {failAfter: 4 * m},
		"quick failures": {failAfter: s},
		"slow failures":  {failAfter: 40 * s, probation: 80 * s},
		"old failures":   {failAfter: 40 * s, off: time.Hour},
	} {
		synctest.Test(t, func(t *testing.T) {
			cluster := simbatest.New(t)
			old := cluster.Start("old", quiet)
			share(t, old, failAfter(c.failAfter), simba.OnFailure(simba.Restart))
			time.Sleep(4*m + 3*s)
			if err := old.Close(t.Context()); err != nil {
				t.Fatal(err)
			}
			time.Sleep(c.off)
			repaired := cluster.Start("repaired", quiet)
			share(t, repaired, work)
			time.Sleep(c.probation)
			if !isFailed(t, repaired) {
				t.Errorf("%s: the partition is healthy within %v", name, c.probation)
			}
			time.Sleep(8 * s)
			if isFailed(t, repaired) {
				t.Errorf("%s: the partition is still failed after %v", name, c.probation+8*s)
			}
		})
	}
}
