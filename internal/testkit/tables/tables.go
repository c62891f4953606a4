// Package tables tests state tables by comparing their machines with looplab/fsm, a second implementation.
package tables

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/looplab/fsm"
	"pgregory.net/rapid"

	"github.com/simba-go/simba/actor"
)

// Check runs Walk on many random sequences, and fails the test if the two implementations disagree.
func Check[S, E actor.Enum](t *testing.T, table *actor.Table[S, E]) {
	t.Helper()
	rapid.Check(t, func(rt *rapid.T) { Walk(rt, table) })
}

// Walk sends a random sequence of events to both implementations, including events that are undefined in the current state.
func Walk[S, E actor.Enum](rt *rapid.T, table *actor.Table[S, E]) {
	machine, reference := actor.NewMachine(table), table.FSM()
	for _, event := range rapid.SliceOf(rapid.SampledFrom(table.Events())).Draw(rt, "events") {
		from := machine.State()
		if err := compare(from, event, machine.Step(event), reference.Event(context.Background(), event.String())); err != nil {
			rt.Fatal(err)
		}
		if got, want := machine.State().String(), reference.Current(); got != want {
			rt.Fatalf("event %s in state %s leads to %s, and in looplab/fsm to %s", event, from, got, want)
		}
	}
}

// compare returns an error unless both implementations have accepted the event, or both have refused it as undefined.
func compare[S, E actor.Enum](from S, event E, err, referenceErr error) error {
	// looplab/fsm returns an error if the state did not change.
	var none fsm.NoTransitionError
	if errors.As(referenceErr, &none) {
		referenceErr = none.Err
	}
	var undefined *actor.UndefinedError
	switch {
	case (err == nil) != (referenceErr == nil):
		return fmt.Errorf("event %s in state %s: the machine returns %v, and looplab/fsm %v", event, from, err, referenceErr)
	case err == nil:
		return nil
	case !errors.As(err, &undefined) || undefined.State != from.String() || undefined.Event != event.String():
		return fmt.Errorf("event %s in state %s: the machine returns %v", event, from, err)
	}
	return nil
}
