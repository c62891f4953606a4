package drivertest

import (
	"testing"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/testkit/ratio"
)

// Bench is a client with one open session, for benchmarks of the stores that the module bench lacks.
type Bench struct {
	*Client

	session  string
	revision uint64 // of the last renewal
}

// NewBench opens a session.
func NewBench(b *testing.B, driver backend.Driver) *Bench {
	c := &Client{Driver: driver, TB: b, Ctx: b.Context()}
	return &Bench{Client: c, session: c.OpenSession(time.Hour)}
}

// AcquireRelease acquires and releases one name n times.
func (b *Bench) AcquireRelease(n int) {
	for range n {
		b.MustRelease(b.session, "name", b.MustAcquire(b.session, "name"))
	}
}

// Renew renews the session n times. Each renewal sends the last revision, as a client does.
func (b *Bench) Renew(n int) {
	for range n {
		r, err := b.Driver.Renew(b.Ctx, b.session, b.revision, false)
		if err != nil {
			b.TB.Fatal(err)
		}
		b.revision = r.Revision
	}
}

// RenewMany compares the time of renewals of two sessions: one has 10,000 leases, the other has one. open
// must return a driver with a new database.
func RenewMany(b *testing.B, open func() backend.Driver) {
	many, one := NewBench(b, open()), NewBench(b, open())
	many.MustAcquireMany(many.session, 10_000)
	one.MustAcquireMany(one.session, 1)
	ratio.Report(b, 50, many.Renew, one.Renew)
}
