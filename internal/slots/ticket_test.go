package slots_test

import (
	"errors"
	"testing"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/slots"
	"github.com/simba-go/simba/lock"
)

func TestLimitMayBeFromOneToTheNumberOfSlots(t *testing.T) {
	for limit, want := range map[int]bool{0: false, 1: true, slots.MaxSlots: true, slots.MaxSlots + 1: false} {
		if err := (slots.Request{Name: name, Kind: slots.Permit, Limit: limit}).Check(); (err == nil) != want {
			t.Errorf("the limit %d has the error %v", limit, err)
		}
	}
}

func TestErrorOfAFullSemaphoreNamesTheSlotOnlyIfThereAreSeveral(t *testing.T) {
	for limit, want := range map[int]string{
		1: `simba: semaphore "vendor" is full: its only permit is held by "web"`,
		2: `simba: semaphore "vendor" is full: all 2 permits are taken, and slot 0 is held by "web"`,
	} {
		err := &slots.FullError{Limit: limit, Holder: backend.Holder{Name: name + ":slot.0", Label: "web"}}
		if err.Error() != want {
			t.Errorf("got %q, want %q", err, want)
		}
	}
}

func TestErrorOfTooManyReadersMatchesOnlyErrNotAcquired(t *testing.T) {
	if err := (&slots.ReadersError{Name: name}); !errors.Is(err, lock.ErrNotAcquired) || errors.Is(err, errBroken) {
		t.Errorf("%v matches the wrong errors", err)
	}
}
