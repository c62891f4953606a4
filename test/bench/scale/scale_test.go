//go:build unix

package scale

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"os/exec"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend/memory"
	"github.com/simba-go/simba/backend/redis"
	"github.com/simba-go/simba/internal/testkit/servers"
	"github.com/simba-go/simba/observe"
)

var (
	size   = flag.Int("size", 5000, "the smaller size")
	sample = flag.Int("sample", 0, "only print the cost at this size, as for a profile")
)

// env is a store under measurement.
type env struct {
	store simba.Store
	info  func(section, field string) float64 // of the server; 0 in memory
	other func(*testing.B) env                // returns a new store of the same kind
}

func check(tb testing.TB, err error) {
	tb.Helper()
	if err != nil {
		tb.Fatal(err)
	}
}

func inMemory() env {
	return env{memory.New(), func(string, string) float64 { return 0 }, func(*testing.B) env { return inMemory() }}
}

func onRedis(b *testing.B) env {
	server, err := servers.Redis()
	servers.Check(b, err)
	b.Cleanup(func() { server.Stop() })
	store, err := redis.Open(b.Context(), server.URL)
	check(b, err)
	admin := goredis.NewClient(&goredis.Options{Addr: server.Addr})
	b.Cleanup(func() { store.Close(); admin.Close() })
	check(b, store.MigrateNew(b.Context()))
	return env{store, func(section, field string) float64 {
		v, err := strconv.ParseFloat(admin.InfoMap(b.Context(), section).Item(section, field), 64)
		if err != nil {
			b.Error(err)
		}
		return v
	}, onRedis}
}

func onEachStore(b *testing.B, f func(*testing.B, env)) {
	b.Run("memory", func(b *testing.B) { f(b, inMemory()) })
	b.Run("redis", func(b *testing.B) { f(b, onRedis(b)) })
}

func (e env) open(tb testing.TB, opts ...simba.Option) *simba.Client {
	c, err := simba.Open(tb.Context(), e.store, append(opts, simba.WithLogger(slog.New(slog.DiscardHandler)))...)
	check(tb, err)
	return c
}

func ownCPU() time.Duration {
	var u syscall.Rusage
	syscall.Getrusage(syscall.RUSAGE_SELF, &u)
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// awaitIdle returns when this process uses less than a tenth of a processor.
func awaitIdle() {
	const window = 50 * time.Millisecond
	for {
		before := ownCPU()
		if time.Sleep(window); ownCPU()-before < window/10 {
			return
		}
	}
}

// cpu returns the seconds of CPU time that this process and the server use during f.
func (e env) cpu(f func()) float64 {
	now := func() float64 {
		return ownCPU().Seconds() + e.info("CPU", "used_cpu_user") + e.info("CPU", "used_cpu_sys")
	}
	debug.FreeOSMemory() // or only the larger size would pay for new pages
	before := now()
	f()
	return now() - before
}

// compare reports the median costs at both sizes, and their ratio.
func compare(b *testing.B, limit float64, cost func(n int) float64) {
	var small, large []float64
	for b.Loop() {
		small, large = append(small, cost(*size)), append(large, cost(10**size))
	}
	median := func(v []float64) float64 { slices.Sort(v); return v[len(v)/2] }
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(1000*median(small), "ms-at-N")
	b.ReportMetric(median(large)/median(small), "ratio")
	b.ReportMetric(limit, "target")
}

// compareFresh is like compare, but takes each sample in a new process, with a new store. What earlier
// samples leave on the heap would spare the smaller size all garbage collections.
func compareFresh(b *testing.B, limit float64, cost func(n int) float64) {
	const prefix = "CPU seconds: "
	if *sample > 0 {
		cost(100) // or the smaller size would include much that is done only once
		fmt.Println(prefix, cost(*sample))
		return
	}
	compare(b, limit, func(n int) (seconds float64) {
		only := "^" + strings.ReplaceAll(b.Name(), "/", "$/^") + "$"
		out, err := exec.Command(os.Args[0], "-test.run=^$", "-test.benchtime=1x", "-test.bench="+only, fmt.Sprint("-sample=", n)).CombinedOutput()
		_, figure, _ := strings.Cut(string(out), prefix)
		if _, missing := fmt.Sscan(figure, &seconds); err != nil || missing != nil {
			b.Fatalf("%v\n%s", err, out)
		}
		return seconds
	})
}

var lastName atomic.Int64

func newName() string { return fmt.Sprint("name-", lastName.Add(1)) }

// start returns when n calls of op hold a name each. end lets them finish, and waits for that.
func start(tb testing.TB, c *simba.Client, op operation, n int, name func() string) (end func()) {
	var begun, done sync.WaitGroup
	finish := make(chan struct{})
	begun.Add(n)
	for range n {
		done.Go(func() {
			arrive := sync.OnceFunc(begun.Done)
			defer arrive()
			if err := op(tb.Context(), c, name(), func() { arrive(); <-finish }); err != nil && !errors.Is(err, simba.ErrClosed) && !tb.Failed() {
				tb.Error(err)
			}
		})
	}
	begun.Wait()
	return func() { close(finish); done.Wait() }
}

// crowd lets n calls of op wait for one name. end lets its holder finish, and waits for all calls.
func crowd(ctx context.Context, tb testing.TB, c *simba.Client, op operation, n int) (end func()) {
	name := newName()
	release := start(tb, c, op, 1, func() string { return name })
	var begun, done sync.WaitGroup
	begun.Add(n)
	for range n {
		done.Go(func() {
			begun.Done()
			if err := op(ctx, c, name, func() {}); err != nil && ctx.Err() == nil && !errors.Is(err, simba.ErrClosed) && !tb.Failed() {
				tb.Error(err)
			}
		})
	}
	begun.Wait()
	awaitIdle() // all of them wait
	return func() { release(); done.Wait() }
}

// BenchmarkConcurrent measures N concurrent calls for different names.
func BenchmarkConcurrent(b *testing.B) {
	onEachStore(b, func(b *testing.B, e env) {
		for _, op := range slices.Sorted(maps.Keys(operations)) {
			b.Run(op, func(b *testing.B) {
				compareFresh(b, 13, func(n int) float64 {
					c := e.open(b)
					defer c.Close(b.Context())
					if op == "Share" {
						n /= 10 // a group is much larger than a lock
					}
					return e.cpu(func() { start(b, c, operations[op], n, newName)() })
				})
			})
		}
	})
}

// BenchmarkWaiters measures N calls that wait for one name.
func BenchmarkWaiters(b *testing.B) {
	onEachStore(b, func(b *testing.B, e env) {
		for _, op := range waiting {
			for _, how := range []string{"served", "cancelled", "closed"} {
				b.Run(op+"/"+how, func(b *testing.B) {
					compareFresh(b, 13, func(n int) float64 { return e.waiters(b, operations[op], how, n) })
				})
			}
		}
	})
}

func (e env) waiters(tb testing.TB, op operation, how string, n int) float64 {
	c := e.open(tb)
	defer c.Close(tb.Context())
	ctx, cancel := context.WithCancel(tb.Context())
	defer cancel()
	return e.cpu(func() {
		end := crowd(ctx, tb, c, op, n)
		switch how {
		case "cancelled":
			cancel()
		case "closed":
			go c.Close(ctx)
		}
		end()
	})
}

// BenchmarkBeside measures single calls in a client that has N locks, N waiters and N elections.
// Each size has its own store.
func BenchmarkBeside(b *testing.B) {
	onEachStore(b, func(b *testing.B, e env) {
		ctx, cancel := context.WithCancel(b.Context())
		clients, stores := make(map[int]*simba.Client), map[int]env{*size: e, 10 * *size: e.other(b)}
		for _, n := range []int{*size, 10 * *size} {
			c := stores[n].open(b)
			defer c.Close(b.Context())
			defer start(b, c, operations["Lock"], n, newName)()
			defer start(b, c, operations["Elect"], n, newName)()
			defer crowd(ctx, b, c, operations["Lock"], n)()
			clients[n] = c
		}
		defer cancel()
		for _, op := range slices.Sorted(maps.Keys(operations)) {
			calls := 500
			if op == "Share" {
				calls = 1 // it waits a second for other members
			}
			b.Run(op, func(b *testing.B) {
				compare(b, 1.5, func(n int) float64 {
					return stores[n].cpu(func() {
						for range calls {
							check(b, operations[op](ctx, clients[n], newName(), func() {}))
						}
					}) / float64(calls)
				})
			})
		}
	})
}

// renewals returns an option that passes the renewals of a client to a channel.
func renewals() (simba.Option, chan observe.Renewed) {
	c := make(chan observe.Renewed, 10_000)
	return simba.WithEvents(func(r observe.Record) {
		if e, ok := r.Event.(observe.Renewed); ok {
			c <- e
		}
	}), c
}

// BenchmarkRenewal reports the traffic of one short lock and one renewal, with 20 N locks held.
func BenchmarkRenewal(b *testing.B) {
	e := onRedis(b)
	option, renewed := renewals()
	c := e.open(b, option, simba.WithRenewInterval(2*time.Second))
	defer c.Close(b.Context())
	for range *size / 5 {
		names := make([]string, 100)
		for i := range names {
			names[i] = newName()
		}
		_, err := c.LockAll(b.Context(), names...)
		check(b, err)
	}
	for range len(renewed) + 2 {
		<-renewed
	}
	sent := func() float64 { return e.info("Stats", "total_net_output_bytes") }
	first := sent()
	before, intervals := sent(), 0.0
	for b.Loop() {
		for range 4 {
			check(b, operations["Lock"](b.Context(), c, "short", func() {}))
			<-renewed
			intervals++
		}
	}
	b.ReportMetric(0, "ns/op")
	b.ReportMetric((sent()-before-(before-first))/intervals, "bytes-from-server") // without the answer to INFO
}

// BenchmarkTimeouts lets 40 N waiters give up together, and reports how close that brings a session
// with a lease of 3 s to its deadline. An idle one keeps 1.9 s.
func BenchmarkTimeouts(b *testing.B) {
	onEachStore(b, func(b *testing.B, e env) {
		option, renewed := renewals()
		c := e.open(b, option, simba.WithLease(3*time.Second))
		defer c.Close(b.Context())
		unrelated, err := c.Lock(b.Context(), "unrelated")
		check(b, err)
		for b.Loop() {
			ctx, cancel := context.WithCancel(b.Context())
			end := crowd(ctx, b, c, operations["Lock"], 40**size)
			cancel()
			end()
		}
		check(b, unrelated.EnsureValid(0))
		least := time.Hour
		for range len(renewed) + 1 {
			least = min(least, (<-renewed).Left)
		}
		b.ReportMetric(least.Seconds(), "least-s-left")
	})
}

// The benchmarks are run rarely, so this checks that their operations succeed.
func TestOperationsSucceed(t *testing.T) {
	e := inMemory()
	c := e.open(t)
	defer c.Close(t.Context())
	for _, op := range operations {
		start(t, c, op, 3, newName)()
	}
	for _, op := range waiting {
		e.waiters(t, operations[op], "served", 3)
	}
	e.fullSemaphores(t, operations["Unordered"], 3)
}
