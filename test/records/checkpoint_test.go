package records_test

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend"
)

func wantCheckpoint(t *testing.T, term *simba.Term, want string) {
	t.Helper()
	if got, err := term.LoadCheckpoint(t.Context()); string(got) != want || err != nil {
		t.Errorf("loaded %q, %v; want %q", got, err, want)
	}
}

func TestNextHolderLoadsCheckpoint(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, last := newStore(), ""
		cancelled, cancel := context.WithCancel(t.Context())
		cancel()
		for _, value := range []string{"1", strings.Repeat("\x00\xff", simba.MaxCheckpoint/2), "", "tick 1", "end"} {
			l := lock(t, s.open(t), "job")
			wantCheckpoint(t, l.Term, last)
			before := s.calls.Load()
			must(t, l.SaveCheckpoint(cancelled, []byte(value)))
			if calls := s.calls.Load() - before; calls != 1 {
				t.Errorf("a save took %d calls", calls)
			}
			if err := l.SaveCheckpoint(t.Context(), make([]byte, 701)); !errors.Is(err, simba.ErrCheckpointSize) || !strings.Contains(err.Error(), "700") {
				t.Errorf("a large value: %v", err)
			}
			must(t, l.Release(t.Context()))
			if err := l.SaveCheckpoint(t.Context(), []byte("late")); !isEnded(err) {
				t.Errorf("after the release: %v", err)
			}
			last = value
		}
	})
}

func TestStoreRefusesFormerHolder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStore()
		old := lock(t, s.open(t), "job")
		must(t, old.SaveCheckpoint(t.Context(), []byte("1")))
		s.Remove("job")
		next := lock(t, s.open(t), "job")
		if !old.Valid() {
			t.Fatal("the holder has noticed before the save")
		}
		if err := old.SaveCheckpoint(t.Context(), []byte("2")); !isEnded(err) || old.Reason() != simba.ReasonTakenOver {
			t.Errorf("reason %v, error %v; want a refusal that ends the term", old.Reason(), err)
		}
		wantCheckpoint(t, next.Term, "1")
	})
}

func TestUnknownSave(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStore()
		l := lock(t, s.open(t), "job")
		for fault, unknown := range map[error]bool{errBroken: true, backend.ErrNoNotes: false} {
			s.fault.Store(&fault)
			if err := l.SaveCheckpoint(t.Context(), []byte("1")); !errors.Is(err, fault) || errors.Is(err, simba.ErrUnknownOutcome) != unknown {
				t.Errorf("%v: got %v", fault, err)
			}
		}
		s.fault.Store(nil)
		must(t, l.SaveCheckpoint(t.Context(), []byte("2")))
		wantCheckpoint(t, l.Term, "2")
	})
}

// TestCheckpointOfDurableSchedule: the checkpoint stays with the name, and the note of the name
// has only the tick.
func TestCheckpointOfDurableSchedule(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, name := newStore(), strings.Repeat("n", backend.MaxName)
		c := s.open(t)
		l := lock(t, c, name)
		must(t, l.SaveCheckpoint(t.Context(), []byte("lock")))
		must(t, l.Release(t.Context()))
		schedule, err := c.Schedule(name, simba.Rate(time.Hour), func(ctx context.Context, term *simba.Term) error {
			wantCheckpoint(t, term, "lock")
			return term.SaveCheckpoint(ctx, []byte("schedule"))
		}, simba.Retry(2, time.Second))
		must(t, err)
		time.Sleep(time.Minute)
		must(t, schedule.Stop(t.Context()))
		synctest.Wait()
		if n := c.Snapshot().Leases; n != 0 {
			t.Errorf("%d leases are left", n)
		}
		l = lock(t, s.open(t), name)
		wantCheckpoint(t, l.Term, "schedule")
		must(t, l.SaveCheckpoint(t.Context(), nil))
		note, _, err := s.PutNote(t.Context(), l.Session(), backend.Lease{Name: name, Token: l.Token()}, backend.Note{})
		if !regexp.MustCompile(`^tick \d+$`).MatchString(note.Text) {
			t.Errorf("the note is %q, %v", note.Text, err)
		}
	})
}

func TestCheckpointsStayWithPartitionNumbers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStore()
		for _, want := range [][]string{{"", ""}, {"0/2"}, {"0/1", "1/2", ""}} {
			var started sync.WaitGroup
			started.Add(len(want))
			g, err := s.open(t).Share("orders", len(want), func(ctx context.Context, p int, term *simba.Term) error {
				wantCheckpoint(t, term, want[p])
				started.Done()
				<-ctx.Done()
				return term.SaveCheckpoint(ctx, fmt.Appendf(nil, "%d/%d", p, len(want)))
			}, simba.AwaitResize())
			must(t, err)
			started.Wait()
			must(t, g.Leave(t.Context()))
		}
	})
}

func BenchmarkSaveCheckpoint(b *testing.B) {
	s := newStore()
	l := lock(b, s.open(b), "job")
	s.calls.Store(0)
	for i := 0; b.Loop(); i++ {
		must(b, l.SaveCheckpoint(b.Context(), fmt.Append(nil, i)))
	}
	b.ReportMetric(float64(s.calls.Load())/float64(b.N), "calls/op")
}
