package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"reflect"
	"runtime"
	"runtime/metrics"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/memory"
	"github.com/simba-go/simba/fence"
	"github.com/simba-go/simba/internal/testkit/servers"
	"github.com/simba-go/simba/internal/testkit/testtier"
	"github.com/simba-go/simba/schedule/jobs"
)

var (
	copyStores = flag.String("copy.stores", "sqlite,postgres,redis,sqlite", "the stores through which TestCopyChain takes its records")
	copyKeys   = flag.Int("copy.keys", 100_000, "the number of keys in BenchmarkCopy")
)

var noLog = simba.WithLogger(slog.New(slog.DiscardHandler))

// newStore starts a store, migrates it, and opens it.
func newStore(tb testing.TB, name string) simba.Store {
	s, err := stores[name](tb.Context())
	servers.Check(tb, err)
	tb.Cleanup(func() { s.stop() })
	if s.prepare != nil {
		servers.Check(tb, s.prepare(tb.Context()))
	} else {
		must(tb, migrateURL(tb.Context(), s.url))
	}
	store, closeStore, err := openStore(tb.Context(), name, s.url)
	must(tb, err)
	tb.Cleanup(func() { closeStore() })
	return store
}

// movingService leaves each kind of record, and counts its runs.
type movingService struct {
	*testing.T
	guard fence.Guard

	mu   sync.Mutex
	runs map[string]int
}

func (s *movingService) count(what string) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.runs[what]++
	return s.runs[what]
}

// job returns a function whose first run fails if fails is set.
func (s *movingService) job(name string, fails bool) simba.TaskFunc {
	return func(context.Context, *simba.Term) error {
		if s.count(name) == 1 && fails {
			return errors.New("the bank is closed")
		}
		return nil
	}
}

// work completes the keys, and makes a fenced write that continues from the checkpoint.
func (s *movingService) work(store simba.Store, wantCheckpoint string) {
	ctx := s.Context()
	c, err := simba.Open(ctx, store, noLog)
	must(s, err)
	defer func() { must(s, c.Close(ctx)) }()
	for i := range 20 {
		key := fmt.Sprint("order-", i)
		_, err := c.Once(ctx, "ship", key, s.job("ship "+key, false))
		must(s, err)
		paid, err := c.OnceValue(ctx, "pay", key, simba.OnceOptions{Keep: time.Hour}, func(context.Context, *simba.Term) (string, error) {
			return fmt.Sprint(key, " ", s.count("pay "+key)), nil
		})
		if must(s, err); paid.Value != key+" 1" {
			s.Errorf("%s has the value %q", key, paid.Value)
		}
	}
	must(s, c.WithLock(ctx, "feed", func(ctx context.Context, t *simba.Term) error {
		position, err := t.LoadCheckpoint(ctx)
		if string(position) != wantCheckpoint {
			s.Errorf("the checkpoint is %q, want %q", position, wantCheckpoint)
		}
		return errors.Join(err, s.guard.Check("feed", t.Token()), t.SaveCheckpoint(ctx, []byte("17")))
	}))
}

// schedule runs the schedules until each of the names has run as often as wanted. It then
// calls last, and stops.
func (s *movingService) schedule(store simba.Store, want map[string]int, last func(*simba.Client)) {
	c, err := simba.Open(s.Context(), store, noLog, simba.WithRenewInterval(time.Second))
	must(s, err)
	defer func() { must(s, c.Close(s.Context())) }()
	daily := simba.Rate(24 * time.Hour)
	_, report := c.Schedule("report", daily, s.job("report", false), simba.Durable(), simba.LimitRuns("vendor", 1))
	_, paused := c.Schedule("paused", daily, s.job("paused", false), simba.Durable())
	_, bill := c.Schedule("bill", daily, s.job("bill", true), simba.Retry(3, 15*time.Second))
	set, err := c.ScheduleSet("tenants")
	must(s, errors.Join(report, paused, bill, err))
	must(s, set.Update([]simba.ScheduleEntry{{Name: "acme", When: daily, Func: s.job("tenants.acme", false)}}))
	hasRun := func() bool {
		s.mu.Lock()
		defer s.mu.Unlock()
		for name, n := range want {
			if s.runs[name] < n {
				return false
			}
		}
		return true
	}
	for began := time.Now(); !hasRun(); time.Sleep(10 * time.Millisecond) {
		if time.Since(began) > stagePatience {
			s.Fatalf("the jobs have not run as often as %v", want)
		}
	}
	last(c)
}

// listJobs returns what simba jobs shows, without what depends on the moment of the call.
func listJobs(t *testing.T, store simba.Store) []jobs.Job {
	list, err := jobs.New(store).List(t.Context())
	must(t, err)
	for i := range list {
		list[i].State = ""
		list[i].Reason = ""
	}
	return list
}

// TestCopyChain takes a service from store to store. All nine are
//
//	go test -run TestCopyChain . -copy.stores sqlite,postgres,mysql,redis,zookeeper,nats,kubernetes,s3,etcd,sqlite
func TestCopyChain(t *testing.T) {
	testtier.Long(t)
	t.Parallel()
	s := &movingService{T: t, runs: map[string]int{}}
	var from simba.Store = memory.New()
	s.work(from, "")
	s.schedule(from, map[string]int{"report": 1, "paused": 1, "bill": 1, "tenants.acme": 1}, func(c *simba.Client) {
		_, err := c.Semaphore("vendor", 1).Acquire(t.Context()) // so that the request waits
		must(t, err)
		operator := jobs.New(from, noLog)
		_, err = operator.Run(t.Context(), "report", jobs.RunOptions{})
		must(t, err)
		_, err = operator.Pause(t.Context(), "paused", jobs.PauseOptions{Reason: "audit"})
		must(t, err)
	})
	if s.runs["report"] != 1 || s.runs["bill"] != 1 {
		t.Fatalf("the request and the retry should wait, but the runs are %v", s.runs)
	}

	for name := range strings.SplitSeq(*copyStores, ",") {
		to := newStore(t, name)
		options := jobs.CopyOptions{Client: []simba.Option{noLog}}
		if name == "zookeeper" { // its tokens cannot pass a new one of the source
			options.LastToken = s.guard.Highest("feed")
		}
		result, err := jobs.Copy(t.Context(), from, to, options)
		must(t, err)
		t.Logf("to %s: %+v", name, result)
		if got, want := listJobs(t, to), listJobs(t, from); !reflect.DeepEqual(got, want) || len(want) < 6 {
			t.Errorf("%s has the jobs\n%+v, want\n%+v", name, got, want)
		}
		s.work(to, "17")
		from = to
	}

	wanted := map[string]int{"report": 2, "bill": 2} // the request and the retry
	s.schedule(from, wanted, func(*simba.Client) {})
	for name, n := range s.runs {
		if want := max(wanted[name], 1); n != want {
			t.Errorf("%s has run %d times, want %d", name, n, want)
		}
	}
	if paused, err := jobs.New(from).List(t.Context(), "paused"); err != nil || paused[0].State != jobs.Paused {
		t.Errorf("got %+v and %v, want a paused job", paused, err)
	}
}

// completeKeys completes n kept keys on some goroutines, and returns the keys per second.
func completeKeys(b *testing.B, store simba.Store, name string, n, goroutines int) float64 {
	return callsPerSecond(b, store, n, goroutines, func(c *simba.Client, key int64) error {
		_, err := c.OnceWith(b.Context(), name, fmt.Sprint(key), simba.OnceOptions{Keep: 24 * time.Hour},
			func(context.Context, *simba.Term) error { return nil })
		return err
	})
}

// takeLocks is like completeKeys for locks. It reuses their names, which is the fastest case.
func takeLocks(b *testing.B, store simba.Store, _ string, n, goroutines int) float64 {
	return callsPerSecond(b, store, n, goroutines, func(c *simba.Client, key int64) error {
		return c.WithLock(b.Context(), fmt.Sprint("lock-", key%128), func(context.Context, *simba.Term) error { return nil })
	})
}

func callsPerSecond(b *testing.B, store simba.Store, n, goroutines int, call func(c *simba.Client, key int64) error) float64 {
	c, err := simba.Open(b.Context(), store, noLog)
	must(b, err)
	defer c.Close(b.Context())
	began := time.Now()
	var next atomic.Int64
	var running sync.WaitGroup
	for range goroutines {
		running.Go(func() {
			for key := next.Add(1); key <= int64(n); key = next.Add(1) {
				if err := call(c, key); err != nil {
					b.Error(err)
					return
				}
			}
		})
	}
	running.Wait()
	return float64(n) / time.Since(began).Seconds()
}

// BenchmarkCopy copies keys from SQLite to PostgreSQL, and compares its speed with that of 32 goroutines
// of Once there. It also reports the largest live heap.
//
//	go test -run '^$' -bench Copy -benchtime 1x . -copy.keys 1000000
func BenchmarkCopy(b *testing.B) {
	from := newStore(b, "sqlite")
	completeKeys(b, from, "pay", *copyKeys, 1000)
	for b.Loop() {
		to := newStore(b, "postgres")
		runtime.GC()
		live := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
		var peak uint64
		began := time.Now()
		result, err := jobs.Copy(b.Context(), from, to, jobs.CopyOptions{
			Client: []simba.Option{noLog},
			Progress: func(jobs.CopyProgress) {
				metrics.Read(live)
				peak = max(peak, live[0].Value.Uint64())
			},
		})
		took := time.Since(began)
		must(b, err)
		speed := float64(result.KeptKeys) / took.Seconds()
		ratio := speed / completeKeys(b, to, "compared", 20_000, 32)
		b.ReportMetric(took.Seconds(), "s/copy")
		b.ReportMetric(ratio, "speed/Once")
		b.ReportMetric(float64(peak)/1e6, "MB-live")
		if ratio < 1 {
			b.Errorf("the copy has %.2f times the speed of Once, want at least 1", ratio)
		}
	}
}

// BenchmarkRaisedTokens gives the speed with tokens that are two days ahead, as a share of the
// usual speed. Both stores take turns, so that other load affects them equally.
//
//	go test -run '^$' -bench RaisedTokens -benchtime 5x .
func BenchmarkRaisedTokens(b *testing.B) {
	b.Run("keys", func(b *testing.B) { compareRaised(b, completeKeys) })
	b.Run("locks", func(b *testing.B) { compareRaised(b, takeLocks) })
}

func compareRaised(b *testing.B, speed func(b *testing.B, store simba.Store, name string, n, goroutines int) float64) {
	for _, name := range []string{"sqlite", "postgres", "mysql"} {
		for _, goroutines := range []int{1, 32} {
			b.Run(fmt.Sprintf("%s/%d", name, goroutines), func(b *testing.B) {
				usual, raised := newStore(b, name), newStore(b, name)
				floor := uint64(time.Now().Add(48 * time.Hour).UnixMicro())
				must(b, raised.(backend.TokenRaiser).RaiseTokens(b.Context(), floor))
				var usualSpeed, raisedSpeed float64
				for round := 0; b.Loop(); round++ {
					job, keys := fmt.Sprint("pay-", round), 500+100*goroutines
					usualSpeed += speed(b, usual, job, keys, goroutines)
					raisedSpeed += speed(b, raised, job, keys, goroutines)
				}
				b.ReportMetric(raisedSpeed/usualSpeed, "speed/usual")
			})
		}
	}
}
