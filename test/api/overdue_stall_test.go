package api_test

import (
	"context"
	"testing"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/observe"
)

func scheduleWithTimeout(timeout time.Duration) startWork {
	return func(_ context.Context, c *simba.Client, fn simba.TaskFunc) {
		must(c.Schedule("invoices", simba.Rate(time.Hour), fn, simba.Retry(5, time.Minute), simba.RunTimeout(timeout)))
	}
}

// The shorter timeouts end around the handover that follows the stall.
var timeoutsAfterAStall = []time.Duration{watchdogLimit, watchdogLimit + 5*time.Second, 10 * time.Minute}

func TestStalledRunOfTheOnlyReplicaIsOverdue(t *testing.T) {
	for _, timeout := range timeoutsAfterAStall {
		testStall(t, func(s *stallTest) {
			p := s.start("a")
			scheduleWithTimeout(timeout)(s.Context(), p.Client, s.work(p, s.hang))
			time.Sleep(timeout + 2*simba.DefaultLease)
			if overdue := eventsOf[observe.RunOverdue](s.events); len(overdue) != 1 || overdue[0].Took < timeout {
				s.Fatalf("with a timeout of %v, the events are %v, want one", timeout, overdue)
			}
			time.Sleep(3 * time.Hour)
			count := len(eventsOf[observe.RunOverdue](s.events))
			if count < 4 || count > 10 {
				s.Errorf("got %d events in three hours, want them at growing intervals", count)
			}

			other := s.start("b")
			scheduleWithTimeout(timeout)(s.Context(), other.Client, s.work(other, s.hang))
			time.Sleep(3 * time.Hour)
			if more := len(eventsOf[observe.RunOverdue](s.events)) - count; more > 0 {
				s.Errorf("got %d more events while a different replica leads", more)
			}

			must(0, other.Close(s.Context()))
			time.Sleep(time.Hour)
			if len(eventsOf[observe.RunOverdue](s.events)) == count {
				s.Error("got no event after the other replica has left")
			}
		})
	}
}

func TestStalledRunIsNotOverdueBesideHealthyReplicas(t *testing.T) {
	for _, timeout := range timeoutsAfterAStall {
		testStall(t, func(s *stallTest) {
			s.startAll(scheduleWithTimeout(timeout), s.hang)
			time.Sleep(3 * time.Hour)
			if overdue := eventsOf[observe.RunOverdue](s.events); len(overdue) > 0 || s.callCount() < 3 {
				s.Errorf("with a timeout of %v, the events are %v after %d runs", timeout, overdue, s.callCount())
			}
		})
	}
}
