package job_test

import (
	"bytes"
	"context"
	"log/slog"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/observe"
)

// slowServer has one worker, which takes a time for each name of a call. Renewals queue with all
// other calls. A call that runs out of time is undone, but has used the worker until then.
type slowServer struct {
	perWrite time.Duration // acquiring, releasing or reading a name costs a tenth of that
	worker   chan struct{}
	down     atomic.Bool // writes fail
}

func (s *slowServer) serve(ctx context.Context, x backend.NoteExchange) error {
	if len(x.Writes) > 0 && s.down.Load() {
		return errBroken
	}
	select {
	case s.worker <- struct{}{}:
		defer func() { <-s.worker }()
	case <-ctx.Done():
		return ctx.Err()
	}
	tenths := 1 + 10*len(x.Writes) + len(x.Release) + len(x.Acquire) + len(x.Read)
	select {
	case <-time.After(time.Duration(tenths) * s.perWrite / 10):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

const defaultLease = 15 * time.Second

// webhooks is a service on a slow store. Each request calls Once with a new key.
type webhooks struct {
	server   slowServer
	client   *simba.Client
	keep     time.Duration
	work     time.Duration // of each function
	deadline time.Duration // of each request
	lastKey  int
	calls    sync.WaitGroup

	recorded, unrecorded, refused atomic.Int64
	warned, told                  atomic.Bool // of the overload: in an event, and in an error
}

// startWebhooks also takes a lock, and checks at the end that the load has not cost that lock or a record.
func startWebhooks(t *testing.T, perWrite, keep time.Duration) *webhooks {
	w := &webhooks{keep: keep, deadline: time.Minute}
	w.server.perWrite, w.server.worker = perWrite, make(chan struct{}, 1)
	l := newStore().link(0)
	l.pool, l.server = make(chan struct{}, 100), w.server.serve
	w.client = l.open(t, simba.WithEvents(func(r observe.Record) {
		if e, ok := r.Event.(observe.StoreWarning); ok && e.Cause == "overload" {
			w.warned.Store(true)
		}
	}))
	unrelated := lock(t, w.client, "unrelated")
	t.Cleanup(func() {
		w.calls.Wait()
		if n := w.unrecorded.Load(); n > 0 || !unrelated.Valid() {
			t.Errorf("%d keys have run without a record; the unrelated lock is valid: %t", n, unrelated.Valid())
		}
	})
	return w
}

// latency measures the requests that have ended.
type latency struct{ total, requests atomic.Int64 }

func (l *latency) mean() time.Duration { return time.Duration(l.total.Load() / l.requests.Load()) }

// request starts one request.
func (w *webhooks) request(l *latency) {
	w.lastKey++
	key, began, deadline := strconv.Itoa(w.lastKey), time.Now(), w.deadline
	w.calls.Go(func() {
		ctx, cancel := context.WithTimeout(context.Background(), deadline)
		defer cancel()
		r, err := w.client.OnceWith(ctx, "payments", key, simba.OnceOptions{Keep: w.keep},
			func(context.Context, *simba.Term) error {
				time.Sleep(w.work)
				return nil
			})
		switch {
		case err == nil:
			w.recorded.Add(1)
		case r.Ran:
			w.unrecorded.Add(1)
		default:
			w.refused.Add(1)
			if strings.Contains(err.Error(), "the store is behind") {
				w.told.Store(true)
			}
		}
		l.total.Add(int64(time.Since(began)))
		l.requests.Add(1)
	})
}

// load sends requests at a steady rate for a time. It returns the records per second in that time.
func (w *webhooks) load(perSecond float64, d time.Duration) (rate float64, l *latency) {
	before, l := w.recorded.Load(), new(latency)
	for range int(perSecond * d.Seconds()) {
		time.Sleep(time.Duration(float64(time.Second) / perSecond))
		w.request(l)
	}
	return float64(w.recorded.Load()-before) / d.Seconds(), l
}

func TestOverloadedStoreRecordsMostOfItsBestAndRecovers(t *testing.T) {
	const perWrite = 100 * time.Millisecond
	for _, c := range []struct {
		name       string
		keep, work time.Duration
		cost       float64 // of a key at best, in writes
	}{
		{"kept keys", keep, 0, 1.6},
		{"kept keys that take a while", keep, time.Second, 1.6},
		{"plain keys", 0, 0, 1.8},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w, capacity := startWebhooks(t, perWrite, c.keep), 1/(c.cost*perWrite.Seconds())
				w.work = c.work
				rate, _ := w.load(3*capacity, 3*time.Minute)
				t.Logf("%.0f%% of the capacity", 100*rate/capacity)
				if rate < 0.8*capacity {
					t.Errorf("recorded %.1f keys a second, want 80%% of %.1f", rate, capacity)
				}
				if !w.warned.Load() || !w.told.Load() {
					t.Errorf("the overload is in an event: %t, in an error: %t", w.warned.Load(), w.told.Load())
				}
				// Callers that wait for a minute would prolong the overload beyond its end.
				w.deadline = defaultLease
				w.load(3*capacity, time.Minute)
				w.load(capacity/2, 2*defaultLease)
				_, recovered := w.load(capacity/2, 2*defaultLease)
				_, afterwards := w.load(capacity/2, 2*defaultLease)
				w.calls.Wait()
				first, later := recovered.mean()-c.work, afterwards.mean()-c.work
				t.Logf("requests then waited %v and %v on average", first, later)
				if first > defaultLease/2 || later > time.Second {
					t.Errorf("requests wait %v on average two leases later, and %v after four", first, later)
				}
			})
		})
	}
}

func TestSlowStoreRecoversFromAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := startWebhooks(t, 6*time.Millisecond, keep)
		w.load(50, 10*time.Second)
		w.server.down.Store(true)
		w.load(50, 20*time.Second)
		w.server.down.Store(false)
		w.load(50, 2*defaultLease)
		_, l := w.load(50, 10*time.Second)
		w.calls.Wait()
		if took := l.mean(); took > 100*time.Millisecond || w.refused.Load() > 0 {
			t.Errorf("two leases later, requests take %v on average; %d were refused", took, w.refused.Load())
		}
	})
}

// The store needs three minutes for the burst, and the functions give no warning of it.
func TestSlowStoreRecordsABurst(t *testing.T) {
	for name, keep := range map[string]time.Duration{"kept": keep, "plain": 0} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				const keys = 1000
				w := startWebhooks(t, 100*time.Millisecond, keep)
				w.deadline = time.Hour
				for range keys {
					w.request(new(latency))
				}
				w.calls.Wait()
				if w.recorded.Load() != keys {
					t.Errorf("%d of %d keys were recorded, and %d refused", w.recorded.Load(), keys, w.refused.Load())
				}
			})
		})
	}
}

func TestFailingSweepWarns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newStore().link(0)
		l.failSweeps.Store(true)
		var log bytes.Buffer
		warnings := slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn})
		c := l.open(t, simba.WithLogger(slog.New(warnings)))
		wantKept(t, c, "k", true)
		time.Sleep(time.Second)
		l.failSweeps.Store(false)
		time.Sleep(2 * time.Minute)
		must(t, c.Close(t.Context()))
		for _, want := range []string{"cannot remove expired records", `succeed again" operation=sweep`} {
			if strings.Count(log.String(), want) != 1 {
				t.Errorf("want %q once in the log:\n%s", want, &log)
			}
		}
	})
}
