package outage

import (
	"context"
	"net"
	"syscall"
	"testing"

	"github.com/simba-go/simba/observe"
)

var (
	errRefused = &net.OpError{Op: "dial", Net: "tcp", Err: syscall.ECONNREFUSED}

	refused   = observe.CallFailed{Operation: observe.Release, Err: errRefused}
	timedOut  = observe.CallFailed{Operation: observe.Release, Err: context.DeadlineExceeded}
	otherCall = observe.CallFailed{Operation: observe.Acquire, Err: errRefused}
	suspended = observe.SessionSuspended{}
)

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

func TestBeginningOfAnOutage(t *testing.T) {
	for name, tt := range map[string]struct {
		events []observe.Event
		want   bool
	}{
		"a failed renewal":        {[]observe.Event{suspended}, true},
		"two of them":             {[]observe.Event{suspended, suspended}, true},
		"one refused release":     {[]observe.Event{refused}, false},
		"two refused releases":    {[]observe.Event{refused, refused}, true},
		"releases that time out":  {[]observe.Event{timedOut, timedOut, timedOut}, false},
		"other calls are refused": {[]observe.Event{otherCall, otherCall, refused}, false},
	} {
		d := NewDetector()
		before := d.Known()
		for _, e := range tt.events {
			d.Observe(e)
		}
		if early, late := isClosed(before), isClosed(d.Known()); early != tt.want || late != tt.want {
			t.Errorf("%s: got %t for an early caller and %t for a late one, want %t", name, early, late, tt.want)
		}
	}
}

func TestFinishedOutageLeavesNothing(t *testing.T) {
	for _, end := range []observe.Event{observe.SessionResumed{}, observe.CallsResumed{}, observe.SessionEnded{}} {
		for _, outage := range [][]observe.Event{{}, {refused}, {suspended}, {refused, refused}} {
			d := NewDetector()
			for _, e := range append(outage, end) {
				d.Observe(e)
			}
			known := d.Known()
			d.Observe(end)
			if d.Observe(refused); isClosed(known) {
				t.Errorf("%v, ended by %T: a single failure is an outage", outage, end)
			}
			if d.Observe(refused); !isClosed(known) {
				t.Errorf("%v, ended by %T: the next outage is not known", outage, end)
			}
		}
	}
}
