package records_test

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/simbatest"
)

func TestCallersTakeTurnsUntilSuccess(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, start := newStore(), time.Now()
		clients := []*simba.Client{s.open(t), s.open(t), s.open(t)}
		var runs, failed, skipped atomic.Int64
		var callers sync.WaitGroup
		for i := range 9 {
			callers.Go(func() {
				ran, err := clients[i%3].Once(t.Context(), "job", "任何 key", func(context.Context, *simba.Term) error {
					if time.Sleep(time.Minute); runs.Add(1) < 3 {
						return errBroken
					}
					return nil
				})
				switch {
				case ran && err == errBroken:
					failed.Add(1)
				case err != nil || time.Since(start) < 3*time.Minute:
					t.Errorf("got %t, %v after %v", ran, err, time.Since(start))
				case !ran:
					skipped.Add(1)
				}
			})
		}
		if callers.Wait(); runs.Load() != 3 || failed.Load() != 2 || skipped.Load() != 6 {
			t.Errorf("%d runs, %d failed, %d skipped", runs.Load(), failed.Load(), skipped.Load())
		}
		synctest.Wait() // the last callers release their leases
		s.calls.Store(0)
		if wantOnce(t, clients[0], "任何 key", false); s.calls.Load() > 3 {
			t.Errorf("a completed key took %d calls", s.calls.Load())
		}
	})
}

func TestUnfinishedKeyStaysOpen(t *testing.T) {
	for name, interrupt := range map[string]func(context.Context, *simbatest.Process) error{
		"panic":     func(context.Context, *simbatest.Process) error { panic("broken") },
		"goexit":    func(context.Context, *simbatest.Process) error { runtime.Goexit(); return nil },
		"lost term": func(ctx context.Context, p *simbatest.Process) error { p.Disconnect(); <-ctx.Done(); return nil },
		"no record": func(_ context.Context, p *simbatest.Process) error { p.Disconnect(); return nil },
		"close":     func(ctx context.Context, p *simbatest.Process) error { p.Close(ctx); <-ctx.Done(); return ctx.Err() },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				cluster := simbatest.New(t)
				p, done := cluster.Start("first"), make(chan any)
				go func() {
					defer func() { done <- recover() }()
					ran, err := p.Once(t.Context(), "job", "k", func(ctx context.Context, _ *simba.Term) error { return interrupt(ctx, p) })
					if !ran || err == nil || errors.Is(err, simba.ErrUnknownOutcome) != (name == "no record") {
						t.Errorf("got %t, %v", ran, err)
					}
				}()
				if value := <-done; (value != nil) != (name == "panic") {
					t.Errorf("recovered %v", value)
				}
				wantOnce(t, cluster.Start("second").Client, "k", true)
			})
		})
	}
}

func TestSuccessDuringCloseIsRecorded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStore()
		c := s.open(t)
		_, err := c.Once(t.Context(), "job", "k", func(ctx context.Context, _ *simba.Term) error {
			time.AfterFunc(time.Second, func() { c.Close(t.Context()) })
			if ran, err := c.Once(t.Context(), "job", "k", succeed); ran || !errors.Is(err, simba.ErrClosed) {
				t.Errorf("a waiting caller got %t, %v", ran, err)
			}
			<-ctx.Done()
			return nil
		})
		must(t, err)
		wantOnce(t, s.open(t), "k", false)
	})
}

func TestOnceErrors(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStore()
		c := s.open(t)
		for _, args := range [][2]string{{"a b", "k"}, {"job", ""}, {"job", strings.Repeat("k", simba.MaxKey+1)}} {
			if ran, err := c.Once(t.Context(), args[0], args[1], succeed); ran || err == nil {
				t.Errorf("%.20q: got %t, %v", args, ran, err)
			}
		}
		for _, fault := range []error{errBroken, backend.ErrNoNotes} {
			s.fault.Store(&fault)
			if ran, err := c.Once(t.Context(), "job", "k", succeed); ran || !errors.Is(err, fault) {
				t.Errorf("%v: got %t, %v", fault, ran, err)
			}
		}
	})
}

func BenchmarkOnceCompleted(b *testing.B) {
	s := newStore()
	c := s.open(b)
	wantOnce(b, c, "k", true)
	s.calls.Store(0)
	for b.Loop() {
		wantOnce(b, c, "k", false)
	}
	b.ReportMetric(float64(s.calls.Load())/float64(b.N), "calls/op")
}

// BenchmarkOnceNewKeys also reports what the keys leave in the store. Run it with -benchtime 1000000x.
func BenchmarkOnceNewKeys(b *testing.B) {
	s := newStore()
	c := s.open(b)
	for i := 0; b.Loop(); i++ {
		wantOnce(b, c, fmt.Sprint(i), true)
	}
	b.ReportMetric(float64(s.calls.Load())/float64(b.N), "calls/op")
	for i := range b.N {
		wantOnce(b, c, fmt.Sprint(i), false)
	}
	must(b, c.Close(b.Context()))
	var notes, size float64
	for _, n := range s.sizes.Range {
		notes, size = notes+1, size+float64(n.(int))
	}
	b.ReportMetric(notes, "notes")
	b.ReportMetric(size, "note-bytes")
	b.ReportMetric(float64(len(s.model.Records(s.clock.Now()))), "lease-records")
}
