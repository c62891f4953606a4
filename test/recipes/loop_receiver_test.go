//go:build unix

package recipes_test

import (
	"context"
	"errors"
	"math"
	"slices"
	"sync"
	"testing"
	"time"
)

const (
	itemCount = 60
	itemTime  = 2 * time.Second
	always    = math.MaxInt // as a number of refusals
)

// itemNames returns the items in their order. They are the dates up to the first day of virtual
// time, so that they also suit the loop over days.
func itemNames() (names []string) {
	for i := range itemCount {
		names = append(names, time.Date(2000, 1, 2-itemCount+i, 0, 0, 0, 0, time.UTC).Format(time.DateOnly))
	}
	return names
}

// replicaKey is the key of the replica's number in a context.
type replicaKey struct{}

// A receiver takes items. Like an HTTP API, it completes a request even if the caller has stopped
// waiting.
type receiver struct {
	begun        chan int // the replica that begins a request
	mayRepeatOne bool     // expect allows a second copy of one item

	mu       sync.Mutex
	refusals map[string]int  // that are left for each item
	copies   map[string]int  // that have arrived
	marked   map[string]bool // the service's own table of finished items
}

func newReceiver(refusals map[string]int) *receiver {
	return &receiver{begun: make(chan int), refusals: refusals, copies: map[string]int{}, marked: map[string]bool{}}
}

func (r *receiver) send(ctx context.Context, item string) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	if !r.accept(item) {
		time.Sleep(itemTime / 4) // other workers are then in the middle of their items
		return errors.New("the item is refused")
	}
	select {
	case r.begun <- ctx.Value(replicaKey{}).(int):
	default:
	}
	return waitFor(ctx, itemTime)
}

func (r *receiver) accept(item string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.refusals[item] > 0 {
		r.refusals[item]--
		return false
	}
	r.copies[item]++
	return true
}

func waitFor(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// sendAndMark skips a finished item, and otherwise marks it when its answer has arrived.
func (r *receiver) sendAndMark(ctx context.Context, item string) error {
	r.mu.Lock()
	isDone := r.marked[item]
	r.mu.Unlock()
	if isDone {
		return nil
	}
	err := r.send(ctx, item)
	r.mu.Lock()
	defer r.mu.Unlock()
	if err == nil {
		r.marked[item] = true
	}
	return err
}

// sendNext sends the first item that is not marked.
func (r *receiver) sendNext(ctx context.Context) error {
	r.mu.Lock()
	next := len(r.marked)
	r.mu.Unlock()
	if next == itemCount {
		return waitFor(ctx, itemTime)
	}
	return r.sendAndMark(ctx, customers[next])
}

// commitNext is like sendNext, but the receiver moves the offset in the same transaction.
func (r *receiver) commitNext(ctx context.Context) error {
	r.mu.Lock()
	next := len(r.copies)
	r.mu.Unlock()
	if next == itemCount {
		return nil
	}
	return r.send(ctx, customers[next])
}

// awaitMiddleOfItem returns the number of a replica that waits for an answer.
func (r *receiver) awaitMiddleOfItem(t *testing.T) (replica int) {
	t.Helper()
	select {
	case replica = <-r.begun:
	case <-time.After(time.Minute):
		t.Fatal("no item has begun")
	}
	time.Sleep(itemTime / 2)
	return replica
}

// expect waits for all items and several retries. Exactly these items must have arrived, each once.
func (r *receiver) expect(t *testing.T, items []string) {
	t.Helper()
	time.Sleep(6 * time.Minute)
	r.mu.Lock()
	defer r.mu.Unlock()
	for i, item := range itemNames() {
		want := 0
		if slices.Contains(items, item) {
			want = 1
		}
		if got := r.copies[item]; got == 2 && want == 1 && r.mayRepeatOne {
			r.mayRepeatOne = false
		} else if got != want {
			t.Errorf("item %d has arrived %d times, want %d", i, got, want)
		}
	}
}
