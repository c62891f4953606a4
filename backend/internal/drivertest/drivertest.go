// Package drivertest has the common code of the tests of drivers for database servers: calls that must
// succeed, tests of the rows in SQL databases, contenders for a lease while faults occur, and benchmarks.
package drivertest

import (
	"context"
	"flag"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/simba-go/simba/backend"
)

// Timeout is how long a test waits for an expected event.
const Timeout = 30 * time.Second

// RunInParallel lets 8 tests run in parallel, unless the command line sets -parallel. The tests mostly
// wait, so more can run than there are processors.
func RunInParallel() {
	flag.Parse()
	if f := flag.Lookup("test.parallel"); f.Value.String() == f.DefValue {
		flag.Set("test.parallel", "8")
	}
}

// Context returns a context for the calls of a test. Its deadline only ends a test that hangs: some tests make thousands of calls.
func Context(tb testing.TB) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Minute)
	tb.Cleanup(cancel)
	return ctx
}

// Eventually waits until a condition is true. It ends the test after [Timeout].
func Eventually(tb testing.TB, what string, condition func() bool) {
	tb.Helper()
	for end := time.Now().Add(Timeout); !condition(); time.Sleep(time.Millisecond) {
		if time.Now().After(end) {
			tb.Fatalf("did not happen within %v: %s", Timeout, what)
		}
	}
}

// Names returns n different names.
func Names(n int) []string {
	names := make([]string, n)
	for i := range names {
		names[i] = fmt.Sprintf("orders:%d", i)
	}
	return names
}

// Won returns the leases that were acquired.
func Won(outcomes []backend.Outcome) (leases []backend.Lease) {
	for _, o := range outcomes {
		if o.Won {
			leases = append(leases, backend.Lease{Name: o.Name, Token: o.Token})
		}
	}
	return leases
}

// Client makes calls for a test. An error ends the test.
type Client struct {
	// Driver is the driver under test.
	Driver backend.Driver
	// TB is the test.
	TB testing.TB
	// Ctx is the context of all calls.
	Ctx context.Context
}

// NewClient returns a client for a test.
func NewClient(tb testing.TB, driver backend.Driver) *Client {
	return &Client{Driver: driver, TB: tb, Ctx: Context(tb)}
}

// OpenSession opens a session and returns its id.
func (c *Client) OpenSession(lease time.Duration) string {
	c.TB.Helper()
	grant, err := c.Driver.Open(c.Ctx, lease, "label")
	if err != nil {
		c.TB.Fatal(err)
	}
	return grant.Session
}

// TryAcquire tries to acquire one name.
func (c *Client) TryAcquire(session, name string) backend.Outcome {
	c.TB.Helper()
	outcomes, err := c.Driver.Acquire(c.Ctx, session, []string{name}, backend.Each)
	if err != nil {
		c.TB.Fatal(err)
	}
	return outcomes[0]
}

// MustAcquire acquires one name, which must be free, and returns the token.
func (c *Client) MustAcquire(session, name string) uint64 {
	c.TB.Helper()
	o := c.TryAcquire(session, name)
	if !o.Won {
		c.TB.Fatalf("%q is held: %+v", name, o.Holder)
	}
	return o.Token
}

// MustAcquireMany acquires the names that [Names] returns for n.
func (c *Client) MustAcquireMany(session string, n int) {
	c.TB.Helper()
	for batch := range slices.Chunk(Names(n), backend.MaxBatch) {
		outcomes, err := c.Driver.Acquire(c.Ctx, session, batch, backend.AllOrNone)
		if err != nil || len(Won(outcomes)) != len(batch) {
			c.TB.Fatalf("acquired %d of %d names: %v", len(Won(outcomes)), len(batch), err)
		}
	}
}

// MustRenew renews the session. The result lists its leases.
func (c *Client) MustRenew(session string) backend.Renewal {
	c.TB.Helper()
	r, err := c.Driver.Renew(c.Ctx, session, 0, true)
	if err != nil {
		c.TB.Fatal(err)
	}
	return r
}

// MustRelease releases one lease.
func (c *Client) MustRelease(session, name string, token uint64) {
	c.TB.Helper()
	if err := c.Driver.Release(c.Ctx, session, []backend.Lease{{Name: name, Token: token}}); err != nil {
		c.TB.Fatal(err)
	}
}

// Holder returns the holder of a name.
func (c *Client) Holder(name string) backend.Holder {
	c.TB.Helper()
	holders, err := c.Driver.Inspect(c.Ctx, []string{name})
	if err != nil {
		c.TB.Fatal(err)
	}
	return holders[0]
}

// AcquireResult is the result of an Acquire.
type AcquireResult struct {
	// Outcomes has an outcome for each name.
	Outcomes []backend.Outcome
	// Err is the error of the call.
	Err error
}

// StartAcquire calls Acquire on a goroutine. The channel receives the result.
func (c *Client) StartAcquire(ctx context.Context, session string, names ...string) <-chan AcquireResult {
	done := make(chan AcquireResult, 1)
	go func() {
		outcomes, err := c.Driver.Acquire(ctx, session, names, backend.Each)
		done <- AcquireResult{outcomes, err}
	}()
	return done
}

// CallAll calls each method once, and returns the errors by the names of the methods.
func (c *Client) CallAll(session string, lease backend.Lease) map[string]error {
	errs := make(map[string]error)
	for _, call := range c.calls(session, lease) {
		errs[call.name] = call.run(c.Ctx)
	}
	return errs
}

// call is a call of a driver, without its result.
type call struct {
	name string
	run  func(context.Context) error
}

func (c *Client) calls(session string, lease backend.Lease) []call {
	d := c.Driver
	return []call{
		{"Open", func(ctx context.Context) error { _, err := d.Open(ctx, time.Hour, ""); return err }},
		{"Renew", func(ctx context.Context) error { _, err := d.Renew(ctx, session, 0, true); return err }},
		{"Acquire", func(ctx context.Context) error {
			_, err := d.Acquire(ctx, session, []string{"other"}, backend.Each)
			return err
		}},
		{"Inspect", func(ctx context.Context) error { _, err := d.Inspect(ctx, []string{lease.Name}); return err }},
		{"Inspect of all names", func(ctx context.Context) error { _, err := d.Inspect(ctx, nil); return err }},
		{"PutNote", func(ctx context.Context) error {
			_, _, err := d.(backend.NoteStore).PutNote(ctx, session, lease, backend.Note{Version: 1})
			return err
		}},
		{"Release", func(ctx context.Context) error { return d.Release(ctx, session, []backend.Lease{lease}) }},
		{"CloseSession", func(ctx context.Context) error { return d.CloseSession(ctx, session) }},
	}
}

// Watch is a running call of [backend.Watcher].
type Watch struct {
	// Cancel ends the call.
	Cancel context.CancelFunc

	tb      testing.TB
	vacated chan string
	ended   chan error
}

// StartWatch watches names until the test ends.
func (c *Client) StartWatch(names ...string) *Watch {
	ctx, cancel := context.WithCancel(c.Ctx)
	w := &Watch{Cancel: cancel, tb: c.TB, vacated: make(chan string, 10_000), ended: make(chan error, 1)}
	set := backend.NewNameSet()
	set.Update(names, nil)
	go func() {
		w.ended <- c.Driver.(backend.Watcher).Watch(ctx, set, func(names ...string) {
			for _, name := range names {
				w.vacated <- name
			}
		})
	}()
	c.TB.Cleanup(func() {
		cancel()
		<-w.ended
	})
	return w
}

// Expect waits for the next name that the watch reports, which must be this one.
func (w *Watch) Expect(name string) {
	w.tb.Helper()
	select {
	case got := <-w.vacated:
		if got != name {
			w.tb.Fatalf("the watch reported %q, want %q", got, name)
		}
	case <-time.After(Timeout):
		w.tb.Fatalf("the watch did not report %q", name)
	}
}

// Wait waits until the call has returned, and returns its error.
func (w *Watch) Wait() error {
	w.tb.Helper()
	select {
	case err := <-w.ended:
		w.ended <- nil
		return err
	case <-time.After(Timeout):
		w.tb.Fatal("Watch did not return")
		return nil
	}
}
