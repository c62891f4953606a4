package connections

import (
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba/examples/internal/badinput"
)

func TestConnectionsFollowTheList(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := startFleet(t, nil)
		f.setList(feedNames(1, 120), nil)
		f.wantSpread(feedNames(1, 120))
		f.setList(feedNames(61, 180), nil)
		f.wantSpread(feedNames(61, 180))
		f.setList(nil, errors.New("the database is down"))
		f.wantSpread(feedNames(61, 180))
		f.setList(feedNames(1, 180), nil)
		f.wantSpread(feedNames(1, 180))
		f.wantDials(120 + 60 + 60)
	})
}

func TestDeploymentDoublesNoConnection(t *testing.T) {
	for _, feeds := range [][]string{feedNames(1, 120), feedNames(0, 999)} {
		synctest.Test(t, func(t *testing.T) {
			f := startFleet(t, nil)
			f.setList(feeds, nil)
			for _, old := range f.replicas {
				f.add()
				began := time.Now()
				if err := old.Close(t.Context()); err != nil || time.Since(began) > 3*time.Second {
					t.Fatalf("Close took %v for connections that close in 2s: %v", time.Since(began), err)
				}
				time.Sleep(20 * time.Second)
				f.wantSpread(feeds)
			}
		})
	}
}

func TestConnectionsReturnAfterAnOutageOfTheStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := startFleet(t, nil)
		f.setList(feedNames(1, 120), nil)
		for _, p := range f.replicas {
			p.Disconnect()
		}
		time.Sleep(30 * time.Second)
		for _, p := range f.replicas {
			p.Reconnect()
		}
		time.Sleep(time.Minute)
		f.wantSpread(feedNames(1, 120))
	})
}

func TestConnectionThatEndsIsOpenedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var dials atomic.Int64
		f := startFleet(t, func() error {
			dials.Add(1)
			return nil
		})
		f.setList([]string{"bad"}, nil)
		synctest.Wait()
		dials.Store(0)
		time.Sleep(time.Minute)
		synctest.Wait()
		if got := dials.Load(); got != 12 {
			t.Errorf("got %d connections in a minute, want one every 5 s", got)
		}
	})
}

func TestBadFeedBlocksNoOtherFeed(t *testing.T) {
	badinput.Test(t, func(t *testing.T, bad func() error) {
		f := startFleet(t, bad)
		f.setList(append(feedNames(1, 120), "bad", "an invalid name"), nil)
		time.Sleep(2 * time.Minute)
		f.wantDials(120)

		f.setList(feedNames(1, 240), nil) // a task that hangs does not stop
		time.Sleep(2 * time.Minute)
		f.wantSpread(feedNames(1, 240))
	})
}
