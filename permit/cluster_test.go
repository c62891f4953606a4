package permit_test

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/memory"
	"github.com/simba-go/simba/internal/testkit/testclock"
	"github.com/simba-go/simba/internal/testkit/teststore"
	"github.com/simba-go/simba/simbatest"
)

// withFilter runs a test whose store gets only the requests that accept returns true for.
func withFilter(t *testing.T, accept func(actor.Message) bool, test func(t *testing.T, c *cluster)) {
	synctest.Test(t, func(t *testing.T) {
		store := teststore.Filter(memory.New(memory.WithClock(testclock.New(t))), accept)
		test(t, &cluster{Cluster: simbatest.NewCluster(t, store)})
	})
}

func TestPlainLockBetweenHoldersIsNoticedPromptly(t *testing.T) {
	for _, kind := range []string{"permit", "read"} {
		for _, heldFor := range []time.Duration{0, time.Second, time.Hour + time.Millisecond} {
			withCluster(t, func(t *testing.T, c *cluster) {
				first, p := must(kinds(c.start().Client)[kind](bg)), c.start()
				plain := waiting(t, func(ctx context.Context) (*simba.Lock, error) { return p.Lock(ctx, "x") })
				second := must(kinds(c.start().Client)[kind](bg))
				time.Sleep(heldFor)
				first.Release(bg)
				<-plain
				if time.Sleep(600 * time.Millisecond); second.Reason() != simba.ReasonTakenOver {
					t.Errorf("%s, held for %v: the reason is %v while a plain lock has the name", kind, heldFor, second.Reason())
				}
			})
		}
	}
}

// A client dies after the release of its slot, and before it has left the queue of the name.
func TestCrashOfPeerEndsNoOtherTerm(t *testing.T) {
	for _, kind := range []string{"permit", "read"} {
		var dying atomic.Bool
		accept := func(msg actor.Message) bool {
			_, acquires := msg.(*backend.AcquireRequest)
			return !acquires || !dying.Load()
		}
		withFilter(t, accept, func(t *testing.T, c *cluster) {
			first, peer := must(kinds(c.start().Client)[kind](bg)), c.start()
			second, third := must(kinds(peer.Client)[kind](bg)), must(kinds(c.start().Client)[kind](bg))
			dying.Store(true)
			second.Release(bg)
			peer.Crash()
			dying.Store(false)
			first.Release(bg)
			if h := must(c.start().Holders(bg, "x"))[0]; h.Label != peer.Name() {
				t.Fatalf("%s: the name has passed to %q", kind, h.Label)
			}
			if time.Sleep(2 * lease); !third.Valid() {
				t.Errorf("%s: the term has ended with %v", kind, third.Reason())
			}
		})
	}
}

// Some stores need a request for each name that is read.
func TestWriterReadsFewSlotsAndOverlooksNoReader(t *testing.T) {
	var longest atomic.Int64
	accept := func(msg actor.Message) bool {
		if m, ok := msg.(*backend.InspectRequest); ok {
			longest.Store(max(longest.Load(), int64(len(m.Names))))
		}
		return true
	}
	withFilter(t, accept, func(t *testing.T, c *cluster) {
		writing := c.start().RWLock("x")
		if must(writing.Lock(bg)).Release(bg); longest.Load() > 20 {
			t.Errorf("a writer without readers reads %d names", longest.Load())
		}
		var readers []*simba.Lock
		for range 40 {
			readers = append(readers, must(c.start().RWLock("x").TryRLock(bg)))
		}
		for _, r := range readers[:39] {
			r.Release(bg)
		}
		must(c.start().RWLock("x").TryRLock(bg)).Release(bg) // the name's holder has a high slot
		writer := waiting(t, writing.Lock)
		ctx, cancel := context.WithTimeout(bg, lease)
		defer cancel()
		if h := must(c.start().Holders(ctx, "x"))[0]; !readers[39].Valid() || h.Session != readers[39].Session() {
			t.Fatalf("the last reader has the reason %v, and %q has the name", readers[39].Reason(), h.Label)
		}
		c.RemoveLease("x") // now only the slot keeps the writer out
		if time.Sleep(lease); len(writer) > 0 {
			t.Fatal("the writer has overlooked", readers[39].Name())
		}
		readers[39].Release(bg)
		<-writer
	})
}

func TestCheckpointsOfEachKind(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		for kind, want := range map[string]string{
			"permit": `"permit" <nil>`, "write": `"write" <nil>`, "read": `"" simba: a read lock of "x" has no checkpoint; use the write lock: unsupported operation`,
		} {
			first := must(kinds(c.start().Client)[kind](bg))
			first.SaveCheckpoint(bg, []byte(kind))
			first.Release(bg)
			next := must(kinds(c.start().Client)[kind](bg))
			if value, err := next.LoadCheckpoint(bg); fmt.Sprintf("%q %v", value, err) != want {
				t.Errorf("%s: got %q %v, want %s", kind, value, err, want)
			}
			next.Release(bg)
		}
	})
}
