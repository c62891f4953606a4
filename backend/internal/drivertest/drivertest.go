// Package drivertest has the common code of the tests of drivers for database servers: calls that must
// succeed, tests of the rows in SQL databases, contenders for a lease while faults occur, and benchmarks.
package drivertest

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/testkit/proxy"
	"github.com/simba-go/simba/internal/testkit/testprocess"
)

// Timeout is a time that no call should need.
const Timeout = 30 * time.Second

// Patience is how long a test waits for an expected event. The TestMain of a slow server raises it.
var Patience = Timeout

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

// Eventually waits until a condition is true. It ends the test after [Patience].
func Eventually(tb testing.TB, what string, condition func() bool) {
	tb.Helper()
	testprocess.Within(tb, Patience, what, condition)
}

// NewProxy returns a proxy in front of a server, and closes it when the test ends.
func NewProxy(tb testing.TB, addr string) *proxy.Proxy {
	tb.Helper()
	p, err := proxy.New(addr)
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { p.Close() })
	return p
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
	return c.acquire(session, name, backend.Each)
}

// AcquireOrQueue acquires one name, or joins its queue.
func (c *Client) AcquireOrQueue(session, name string) backend.Outcome {
	c.TB.Helper()
	return c.acquire(session, name, backend.EachOrQueue)
}

func (c *Client) acquire(session, name string, mode backend.Mode) backend.Outcome {
	c.TB.Helper()
	outcomes, err := c.Driver.Acquire(c.Ctx, session, []string{name}, mode)
	if err != nil {
		c.TB.Fatal(err)
	}
	return outcomes[0]
}

// MustQueue puts a session into the queue of a name that another session owns.
func (c *Client) MustQueue(session, name string) {
	c.TB.Helper()
	if o := c.AcquireOrQueue(session, name); o.Won || !o.Queued {
		c.TB.Fatalf("a session that waits for %q got %+v; want a place in the queue", name, o)
	}
}

// MustQueueAll makes a session wait for names, which other sessions must own, in the largest batches.
func (c *Client) MustQueueAll(session string, names ...string) {
	c.TB.Helper()
	for batch := range slices.Chunk(names, backend.MaxBatch) {
		outcomes, err := c.Driver.Acquire(c.Ctx, session, batch, backend.EachOrQueue)
		if err != nil || slices.ContainsFunc(outcomes, func(o backend.Outcome) bool { return !o.Queued }) {
			c.TB.Fatalf("the session does not wait for all of %d names; the error is %v", len(batch), err)
		}
	}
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

// MustAcquireAll acquires names, which must be free, in the largest batches.
func (c *Client) MustAcquireAll(session string, names ...string) (leases []backend.Lease) {
	c.TB.Helper()
	for batch := range slices.Chunk(names, backend.MaxBatch) {
		outcomes, err := c.Driver.Acquire(c.Ctx, session, batch, backend.AllOrNone)
		if err != nil || len(Won(outcomes)) != len(batch) {
			c.TB.Fatalf("acquired %d of %d names: %v", len(Won(outcomes)), len(batch), err)
		}
		leases = append(leases, Won(outcomes)...)
	}
	return leases
}

// MustAcquireMany acquires the names that [Names] returns for n.
func (c *Client) MustAcquireMany(session string, n int) []backend.Lease {
	c.TB.Helper()
	return c.MustAcquireAll(session, Names(n)...)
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

// MustClose closes a session.
func (c *Client) MustClose(session string) {
	c.TB.Helper()
	if err := c.Driver.CloseSession(c.Ctx, session); err != nil {
		c.TB.Fatal(err)
	}
}

// WantExpired ends the test unless a renewal says that the session has ended.
func (c *Client) WantExpired(session string) {
	c.TB.Helper()
	if _, err := c.Driver.Renew(c.Ctx, session, 0, true); !errors.Is(err, backend.ErrExpired) {
		c.TB.Fatalf("Renew returned %v, want ErrExpired", err)
	}
}

// WantFinding checks the status of one check of the store's diagnosis.
func (c *Client) WantFinding(check string, want backend.Status) {
	c.TB.Helper()
	findings, err := c.Driver.(backend.Diagnoser).Diagnose(c.Ctx)
	if !slices.ContainsFunc(findings, func(f backend.Finding) bool { return f.Check == check && f.Status == want }) {
		c.TB.Errorf("got %+v, %v; want %s for %s", findings, err, want, check)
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
	for _, call := range c.Calls(session, lease) {
		errs[call.Name] = call.Run(c.Ctx)
	}
	return errs
}

// WantWorking checks that a call of each method succeeds.
func (c *Client) WantWorking() {
	c.TB.Helper()
	session := c.OpenSession(time.Hour)
	for method, err := range c.CallAll(session, backend.Lease{Name: "works", Token: c.MustAcquire(session, "works")}) {
		if err != nil {
			c.TB.Errorf("%s: %v", method, err)
		}
	}
}

// Call is a call of a driver, without its result.
type Call struct {
	// Name is that of the method.
	Name string
	// Run makes the call.
	Run func(context.Context) error
}

// Calls returns a call of each method. The last one closes the session.
func (c *Client) Calls(session string, lease backend.Lease) []Call {
	d := c.Driver
	return []Call{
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
