package taskgate

import "github.com/simba-go/simba/observe"

// HoldStart returns a sink that keeps each [observe.TaskStarted] in held, and passes the other
// events on. The caller emits and clears held when the task starts. If the task ends before that,
// both of its events are dropped.
func HoldStart(held *observe.Event, events observe.Sink) observe.Sink {
	return func(e observe.Event) {
		switch e.(type) {
		case observe.TaskStarted:
			*held = e
			return
		case observe.TaskEnded:
			if *held != nil {
				*held = nil
				return
			}
		}
		events(e)
	}
}
