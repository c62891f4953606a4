package actor

import "fmt"

// Transition is one step of a [Machine]. It may leave the state as it is.
type Transition struct {
	Actor           Ref          // the owner of the machine
	Machine         string       // the name of its table
	From, Event, To fmt.Stringer // the state before, the event, and the state after
}

// TransitionObserver is an optional interface of a [Context].
type TransitionObserver interface {
	// ObserveTransition is called by [Machine.Apply] for each step that the table allows.
	ObserveTransition(t Transition)
}
