package simbatest_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba/schedule/jobs"
	"github.com/simba-go/simba/simbatest"
)

func TestOperatorLeavesItsProcessConnected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := simbatest.New(t).Start("a")
		for range 2 {
			if _, err := jobs.New(a.Store()).LoadCheckpoint(t.Context(), "relay"); err != nil {
				t.Fatal(err)
			}
			if err := jobs.New(a.Store()).SaveCheckpoint(t.Context(), "relay", []byte("1")); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Minute)
		}
		if _, err := a.TryLock(t.Context(), "relay"); err != nil {
			t.Fatal(err)
		}
	})
}
