package withholding

import (
	"context"
	"fmt"
	"time"

	"github.com/simba-go/simba/backend"
)

// Loss is a store's account of the last event in which its server may have lost writes (ADR 65).
// The zero value is none.
type Loss struct {
	Since time.Duration // how long ago it was, by the server's clock; see [backend.Grant.SinceLoss]
	Text  string        // what has happened, for the log
}

// MaxRenewInterval is the [backend.Grant.MaxRenewInterval] of a store that uses [Loss.Withhold]. It
// limits the wait for a living session with a long lease, even if a failover breaks no connection.
const MaxRenewInterval = DefaultLease

// warnFor is how long after a loss clients are warned of it. Later ones learn of it from their grant.
const warnFor = time.Hour

// IsRecent reports whether users should still be told of the loss.
func (l Loss) IsRecent() bool { return l.Since > 0 && l.Since < warnFor }

// Report tells the client of a call of a recent loss. A store may do that any number of times.
func (l Loss) Report(ctx context.Context) {
	if l.IsRecent() {
		backend.Warn(ctx, backend.StoreWarning{Cause: "data", Text: l.Text, SinceLoss: l.Since})
	}
}

// Withhold reports the loss to the client of a call, and returns for how long the store must grant it
// nothing. own is the lease duration of its session. other is the longest one, with that session's
// label, among the sessions that may still rely on lost leases.
//
// A session may do so unless it has been renewed since the loss, or had expired one own duration
// before it. If the caller's session has outlasted the loss, the data is at most that old.
func (l Loss) Withhold(ctx context.Context, own, other time.Duration, label string) time.Duration {
	l.Report(ctx)
	wait := max(own, other) - l.Since
	if l.Since <= 0 || wait <= 0 {
		return 0
	}
	if other > own {
		ReportLongWait(ctx, label, other)
	}
	return wait
}

// ReportLongWait tells the client of a call that it waits for the longer lease of a different
// session, which has this label.
func ReportLongWait(ctx context.Context, label string, lease time.Duration) {
	backend.Warn(ctx, backend.StoreWarning{Cause: "configuration", Text: fmt.Sprintf(
		"grants are withheld for up to %v, which is the lease duration of %.200q; "+
			"give that process a shorter lease, or its own namespace", lease, label)})
}
