package cas_test

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/cas"
)

// No other process starts, so no sweep finds these records.
func TestRecordsOfALostSessionAreDeleted(t *testing.T) {
	failToClose := func(d *driver, kv *refusingKV, id string) {
		kv.left.Store(1)
		if err := d.CloseSession(d.t.Context(), id); !errors.Is(err, errRefused) {
			d.t.Fatalf("got %v, want the refusal", err)
		}
	}
	losses := map[string]func(d *driver, kv *refusingKV){
		"expired": func(d *driver, _ *refusingKV) {
			time.Sleep(2 * jobLease)
			if _, err := d.Renew(d.t.Context(), d.session, 0, false); !errors.Is(err, backend.ErrExpired) {
				d.t.Fatalf("got %v, want ErrExpired", err)
			}
			d.open(jobLease)
		},
		"not closed": func(d *driver, kv *refusingKV) {
			failToClose(d, kv, d.session)
			d.open(jobLease)
		},
		"not closed after the next was opened": func(d *driver, kv *refusingKV) {
			lost := d.session
			d.open(jobLease)
			failToClose(d, kv, lost)
			d.renew(0)
		},
		"not deleted at the first try": func(d *driver, kv *refusingKV) {
			lost := d.session
			d.open(jobLease)
			d.renew(0)
			failToClose(d, kv, lost)
			kv.left.Store(5)
			d.renew(0)
			synctest.Wait()
			d.renew(0)
		},
	}
	for name, lose := range losses {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				kv := &refusingKV{Memory: cas.NewMemory()}
				open(t, kv)
				d := machine{t, kv, 0}.start()
				d.release(d.acquire("free-1", "free-2")...)
				d.acquire("held")
				for range 6 { // until the sweep of the start is over
					time.Sleep(jobLease / 3)
					d.renew(0)
				}
				lose(d, kv)
				synctest.Wait()
				if n := kv.Len(); n != 3 {
					t.Errorf("%d records are left, want only the state, the format and the new session", n)
				}
			})
		})
	}
}
