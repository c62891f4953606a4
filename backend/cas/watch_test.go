package cas_test

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/cas"
	"github.com/simba-go/simba/internal/testkit/testtier"
)

func TestObserverHearsOfHandover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		kv := cas.NewMemory()
		owner, standby := openDriver(t, kv, time.Hour), openDriver(t, kv, time.Hour)
		leases := owner.acquire("a")
		standby.acquire("a")
		set := backend.NewNameSet()
		set.Update([]string{"a"}, nil)
		set.Observe("a")
		var reported atomic.Bool
		go open(t, kv).Watch(t.Context(), set, func(...string) { reported.Store(true) })
		synctest.Wait()
		reported.Store(false)
		owner.release(leases...)
		if synctest.Wait(); !reported.Load() {
			t.Error("the handover was not reported immediately")
		}
	})
}

// Notifications from before a loss of data stay silent, like those of NATS. The next session learns of a release without a poll.
func TestWatchAfterLoss(t *testing.T) {
	testtier.Race(t)
	synctest.Test(t, func(t *testing.T) {
		kv := &struct{ *cas.Memory }{cas.NewMemory()}
		d := openDriver(t, kv, time.Hour)
		set := backend.NewNameSet()
		set.SetSession(d.session)
		var reported atomic.Bool
		go d.Watch(t.Context(), set, func(...string) { reported.Store(true) })
		synctest.Wait()

		kv.Memory = cas.NewMemory()
		owner := openDriver(t, kv, time.Hour)
		leases := owner.acquire("a")
		d.open(time.Hour)
		d.acquire("a")
		set.SetSession(d.session)
		set.Update([]string{"a"}, nil)
		synctest.Wait()

		reported.Store(false)
		owner.release(leases...)
		synctest.Wait()
		if !reported.Load() {
			t.Error("the release was not reported at once")
		}
	})
}
