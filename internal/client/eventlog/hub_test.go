package eventlog

import (
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba/observe"
)

// A receiver that is too slow learns in place how many events it has missed.
func TestReceiverDropsEvents(t *testing.T) {
	var got []observe.Event
	blocked, unblock := make(chan struct{}), make(chan struct{})
	r := startReceiver(func(record observe.Record) {
		got = append(got, record.Event)
		if len(got) == 1 {
			close(blocked)
			<-unblock
		}
	})
	put := func(n int) {
		for range n {
			r.put(queuedEvent{time.Now(), &AboutClient, observe.SessionResumed{}})
		}
	}
	put(1)
	<-blocked // the queue is empty now
	put(maxQueuedEvents + 7)
	if n := r.dropped.Load(); n != 7 {
		t.Errorf("%d events were dropped, want 7", n)
	}
	close(unblock)
	for r.received.Load() < maxQueuedEvents+2 {
		time.Sleep(time.Millisecond)
	}
	put(1)
	r.close()
	<-r.done
	if len(got) != 1+maxQueuedEvents+1+1 || got[1+maxQueuedEvents] != (observe.Dropped{Count: 7}) {
		t.Errorf("%d events, and in place of the missing ones %+v", len(got), got[min(len(got)-1, 1+maxQueuedEvents)])
	}
}

// The queue gives the memory of a burst back.
func TestReceiverShrinksItsQueue(t *testing.T) {
	r := &receiver{queue: make([]queuedEvent, 1)}
	if r.next(make([]queuedEvent, 0, maxQueuedEvents)); cap(r.queue) > 0 {
		t.Errorf("the queue keeps room for %d events", cap(r.queue))
	}
}

// Each function that is subscribed while the client closes gets the last event.
func TestSubscribeDuringClose(t *testing.T) {
	for range 10_000 {
		e := New(slog.New(slog.DiscardHandler), nil)
		var accepted, closed atomic.Int32
		var subscribers sync.WaitGroup
		for range 4 {
			subscribers.Go(func() {
				if e.Subscribe(func(r observe.Record) {
					if r.Event == (observe.Closed{}) {
						closed.Add(1)
					}
				}) {
					accepted.Add(1)
				}
			})
		}
		e.Close()
		subscribers.Wait()
		if accepted.Load() != closed.Load() {
			t.Fatalf("%d functions were subscribed, and %d got the last event", accepted.Load(), closed.Load())
		}
	}
}

// Dropped counts for all receivers. The log has a panic in the last event, and nothing after it.
func TestReceiversUntilClose(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := &lineHandler{}
		e := New(slog.New(log), nil)
		e.Subscribe(func(r observe.Record) {
			if r.Event == (observe.Closed{}) {
				time.Sleep(receiverTimeout - 1)
				panic("late")
			}
		})
		e.logs.dropped.Add(1)
		(*e.receivers.Load())[0].dropped.Add(2)
		if n := e.Dropped(); n != 3 {
			t.Errorf("%d events were dropped, want 3", n)
		}
		e.Close()
		if last := log.lines[len(log.lines)-1]; !strings.HasSuffix(last, "panic=late") {
			t.Errorf("the last line is %q, want the panic in the last event", last)
		}
		for range 3 {
			e.Emit(&AboutClient, observe.SessionResumed{})
		}
		if n := len(e.logs.queue); n > 0 {
			t.Errorf("%d events wait for a log that has ended", n)
		}
	})
}
