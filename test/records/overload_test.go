package records_test

import (
	"bytes"
	"context"
	"fmt"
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
	"github.com/simba-go/simba/internal/testkit/testtier"
	"github.com/simba-go/simba/observe"
)

// slowServer has one worker, which takes a time for each name of a call. Renewals queue with all
// other calls. A call that runs out of time is undone, but has used the worker until then.
type slowServer struct {
	perWrite time.Duration // acquiring, releasing or reading a name costs a tenth of that
	minCall  time.Duration // a smaller call is answered after this time, without using the worker
	worker   chan struct{}
	down     atomic.Bool // writes fail
}

func (s *slowServer) serve(ctx context.Context, x backend.NoteExchange) error {
	if len(x.Writes) > 0 && s.down.Load() {
		return errBroken
	}
	earliest := time.Now().Add(s.minCall)
	defer func() { time.Sleep(time.Until(earliest)) }()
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

const (
	defaultLease = 15 * time.Second
	never        = 24 * time.Hour // as a deadline
)

// webhooks is a service on a slow store. Each request calls Once with a new key.
type webhooks struct {
	server   slowServer
	client   *simba.Client
	neighbor *simba.Client // is not slowed down
	keep     time.Duration
	work     time.Duration // of each function
	deadline time.Duration // of each request
	lastKey  int
	calls    sync.WaitGroup

	recorded, unrecorded, refused atomic.Int64
	failedCalls                   atomic.Int64 // to the store
	warned, told                  atomic.Bool  // of the overload: in an event, and in an error
}

// startWebhooks also takes a lock, and checks at the end that the load has not cost that lock or a record.
func startWebhooks(t *testing.T, perWrite, keep time.Duration) *webhooks {
	return startWebhooksWith(t, perWrite, 0, keep)
}

func startWebhooksWith(t *testing.T, perWrite, minCall, keep time.Duration) *webhooks {
	w := &webhooks{keep: keep, deadline: time.Minute}
	w.server.minCall = minCall
	w.server.perWrite, w.server.worker = perWrite, make(chan struct{}, 1)
	l := newStore().link(0)
	l.pool = make(chan struct{}, 100)
	l.server = func(ctx context.Context, x backend.NoteExchange) error {
		err := w.server.serve(ctx, x)
		if err != nil {
			w.failedCalls.Add(1)
		}
		return err
	}
	w.client = l.open(t, simba.WithEvents(func(r observe.Record) {
		if e, ok := r.Event.(observe.StoreWarning); ok && e.Cause == "overload" {
			w.warned.Store(true)
		}
	}))
	w.neighbor = l.store.link(0).open(t)
	unrelated := lock(t, w.client, "unrelated")
	t.Cleanup(func() {
		w.calls.Wait()
		if n := w.unrecorded.Load(); n > 0 || !unrelated.Valid() {
			t.Errorf("%d keys have run without a record; the unrelated lock is valid: %t", n, unrelated.Valid())
		}
	})
	return w
}

// latency measures some requests.
type latency struct {
	begun        int64
	ended, total atomic.Int64
}

func meanWait(parts ...*latency) time.Duration {
	var total, ended int64
	for _, l := range parts {
		total, ended = total+l.total.Load(), ended+l.ended.Load()
	}
	return time.Duration(total / ended)
}

// request starts one request.
func (w *webhooks) request(l *latency) {
	w.lastKey++
	l.begun++
	key, began, deadline := strconv.Itoa(w.lastKey), time.Now(), w.deadline
	w.calls.Go(func() {
		w.once(key, deadline)
		l.total.Add(int64(time.Since(began)))
		l.ended.Add(1)
	})
}

func (w *webhooks) once(key string, deadline time.Duration) {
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

// best returns the records per second of 32 callers that each make one request after the other.
func (w *webhooks) best() float64 {
	const callers, each = 32, 8
	began := time.Now()
	together(callers, func(i int) {
		for j := range each {
			w.once(fmt.Sprint(i, "-", j), never)
		}
	})
	return callers * each / time.Since(began).Seconds()
}

// An overload leaves a backlog of callers, until they are served or give up. The store works it off
// at most of its best rate, and new callers do not wait behind it. A lease later, calls are normal.
func TestOverloadedStoreRecordsMostOfItsBestAndRecovers(t *testing.T) {
	testtier.Long(t)
	testtier.NoRace(t)
	const perWrite = 100 * time.Millisecond
	for _, c := range []struct {
		name                 string
		keep, work, deadline time.Duration
		cost                 float64 // of a key, in writes, if a call cost nothing by itself
		minCall              time.Duration
	}{
		{"kept keys", keep, 0, defaultLease, 1.6, 0},
		{"kept keys without a deadline", keep, 0, never, 1.6, 0},
		{"kept keys that take a while", keep, time.Second, time.Minute, 1.6, 0},
		{"plain keys", 0, 0, time.Minute, 1.8, 0},
		{"plain keys without a deadline", 0, 0, never, 1.8, 0},
		// A client that is busy from its start sees no fast call either.
		{"plain keys without a fast call", 0, 0, time.Minute, 1.8, 90 * time.Millisecond},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w, capacity := startWebhooksWith(t, perWrite, c.minCall, c.keep), 1/(c.cost*perWrite.Seconds())
				best := w.best()
				w.work, w.deadline = c.work, c.deadline
				rate, overload := w.load(3*capacity, 3*time.Minute)
				t.Logf("%.0f%% of the capacity, and %.0f%% of the best rate", 100*rate/capacity, 100*rate/best)
				if rate < 0.8*capacity {
					t.Errorf("recorded %.1f keys a second, want 80%% of %.1f", rate, capacity)
				}
				if !w.warned.Load() || w.told.Load() != (c.deadline != never) {
					t.Errorf("the overload is in an event: %t, in an error: %t", w.warned.Load(), w.told.Load())
				}

				rates, meanwhile := w.workOff(overload, capacity/2)
				w.load(capacity/2, defaultLease)
				_, afterwards := w.load(capacity/2, defaultLease)
				w.calls.Wait()
				if len(rates) > 2 {
					rate, wait := mean(rates), meanWait(meanwhile[2:]...)-c.work
					t.Logf("backlog: %d leases at %.0f%% of the best rate; new requests wait %v", len(rates), 100*rate/best, wait)
					if rate < 0.8*best || wait > defaultLease/3 {
						t.Errorf("want 80%%, and at most %v from the third lease on", defaultLease/3)
					}
				}
				if wait := meanWait(afterwards) - c.work; wait > time.Second {
					t.Errorf("a lease after the backlog, requests wait %v on average", wait)
				}
				if c.deadline == never && w.refused.Load() > 0 {
					t.Errorf("%d requests have failed", w.refused.Load())
				}
			})
		})
	}
}

// workOff sends requests until those of backlog have ended. It returns the records per second and
// the requests of each whole lease before that.
func (w *webhooks) workOff(backlog *latency, perSecond float64) (rates []float64, requests []*latency) {
	for {
		rate, l := w.load(perSecond, defaultLease)
		if backlog.ended.Load() == backlog.begun {
			return rates, requests
		}
		rates, requests = append(rates, rate), append(requests, l)
	}
}

func mean(values []float64) (m float64) {
	for _, v := range values {
		m += v / float64(len(values))
	}
	return m
}

// A call that times out has used the store in vain, and over TLS it also costs a new connection.
func TestOverloadIsNoticedBeforeCallsTimeOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const capacity = 62.5
		w := startWebhooks(t, 10*time.Millisecond, keep)
		w.deadline = defaultLease
		w.load(3*capacity, 2*defaultLease)
		if n := w.failedCalls.Load(); n > 0 {
			t.Errorf("%d calls to the store have timed out", n)
		}
	})
}

// Only calls that wait for the store fill the throttle's window.
func TestThrottleCountsOnlyCallsThatWaitForTheStore(t *testing.T) {
	for name, occupy := range map[string]func(ctx context.Context, w *webhooks, key string){
		"long functions": func(ctx context.Context, w *webhooks, key string) {
			w.client.Once(ctx, "other", key, func(ctx context.Context, _ *simba.Term) error {
				<-ctx.Done()
				return ctx.Err()
			})
		},
		"keys that another process has": func(ctx context.Context, w *webhooks, key string) {
			w.neighbor.Once(ctx, "other", key, func(ctx context.Context, _ *simba.Term) error {
				_, err := w.client.Once(ctx, "other", key, func(context.Context, *simba.Term) error { return nil })
				return err
			})
		},
		"callers that give up immediately": func(ctx context.Context, w *webhooks, key string) {
			ctx, cancel := context.WithCancel(ctx)
			go cancel()
			w.client.Once(ctx, "other", key, func(context.Context, *simba.Term) error { return nil })
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				const capacity = 6.25
				w := startWebhooks(t, 100*time.Millisecond, keep)
				w.deadline = defaultLease
				w.load(3*capacity, defaultLease)
				ctx, cancel := context.WithCancel(t.Context())
				defer cancel()
				for i := range 100 {
					w.calls.Go(func() { occupy(ctx, w, strconv.Itoa(i)) })
					w.load(3*capacity, time.Second/4)
				}
				if rate, _ := w.load(3*capacity, 2*defaultLease); rate < capacity/2 {
					t.Errorf("recorded %.1f keys a second, want half of %.1f", rate, capacity)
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
		if took := meanWait(l); took > 100*time.Millisecond || w.refused.Load() > 0 {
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

// The first records compete with the attempts for all other keys. The store needs over two lease
// durations for those.
func TestRecordOutlastsTheAttemptsAheadOfIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const keys = 600
		server := slowServer{perWrite: time.Second, worker: make(chan struct{}, 1)}
		l := newStore().link(0)
		l.pool = make(chan struct{}, 100)
		l.server = func(ctx context.Context, x backend.NoteExchange) error {
			if len(x.Acquire) == 0 {
				time.Sleep(time.Millisecond) // all callers arrive before the first answer
				return nil
			}
			return server.serve(ctx, backend.NoteExchange{Acquire: x.Acquire})
		}
		w := &webhooks{client: l.open(t), deadline: time.Hour}
		for range keys {
			w.request(new(latency))
		}
		w.calls.Wait()
		if w.recorded.Load() != keys {
			t.Errorf("%d of %d keys were recorded, and %d refused", w.recorded.Load(), keys, w.refused.Load())
		}
	})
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
