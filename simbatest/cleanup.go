package simbatest

import (
	"reflect"

	"pgregory.net/rapid"
)

// withOwnCleanup calls f with a copy of rt, and then ends the context of that copy and calls its
// cleanups. rapid would do so outside of the synctest bubble, where it is fatal to close a channel of
// the bubble. catch is deferred around f, and around the cleanups.
//
// rapid.SyncTest needs a test that it may fail. The only other T whose cleanups rapid calls early is
// that of a generator, so the copy replaces one of those.
func withOwnCleanup(rt *rapid.T, catch func(), f func(*rapid.T)) {
	withInput(0, func(scratch *rapid.T) {
		defer catch()
		rapid.Custom(func(own *rapid.T) uint64 {
			drawBits(own, 1) // a generator must draw
			reflect.ValueOf(own).Elem().Set(reflect.ValueOf(rt).Elem())
			own.Cleanup(func() { // it runs last, so it also sees a mock that fails in its cleanup
				if own.Failed() {
					rt.Fail()
				}
			})
			defer catch()
			f(own)
			return 0
		}).Draw(scratch, "case")
	})
}
