package sqlstore

import (
	"context"
	"database/sql"
	"math"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/pollwatch"
)

// lease is the state of a name in the database.
type lease struct {
	name      string
	token     uint64  // the last fencing token of the name
	session   *string // nil if no session holds the lease
	label     sql.NullString
	remaining int64 // microseconds
}

func (l lease) holder() backend.Holder {
	if l.session == nil {
		return backend.Holder{Name: l.name}
	}
	return Holder(l.name, *l.session, l.label.String, l.token, l.remaining)
}

// Holder describes the owner of a lease. remaining is in microseconds.
func Holder(name, session, label string, token uint64, remaining int64) backend.Holder {
	return backend.Holder{Name: name, Held: true, Session: session, Label: label, Token: token, Remaining: Microseconds(remaining)}
}

// Microseconds converts a stored time span. One that is negative or too long becomes the nearest valid one.
func Microseconds(n int64) time.Duration {
	return time.Duration(min(max(n, 0), math.MaxInt64/1000)) * time.Microsecond
}

// ReadFunc queries leases and calls scan for each row of the result. With names, the result has a row for
// each of them that was ever used. Without names, it has a row for each lease that is held.
type ReadFunc func(ctx context.Context, names []string, scan func(Row) error) error

// Inspect implements the method Inspect of [backend.Driver].
func Inspect(ctx context.Context, names []string, read ReadFunc) (holders []backend.Holder, err error) {
	leases, err := readLeases(ctx, names, read)
	if err != nil {
		return nil, err
	}
	for _, l := range leases {
		holders = append(holders, l.holder())
	}
	return holders, nil
}

// PollSource returns the source for a watch that polls the database.
func PollSource(read ReadFunc) pollwatch.Source {
	return pollwatch.Source{Interval: pollwatch.DefaultInterval, Read: func(ctx context.Context, names []string) ([]pollwatch.Lease, error) {
		leases, err := readLeases(ctx, names, read)
		if err != nil {
			return nil, err
		}
		states := make([]pollwatch.Lease, len(leases))
		for i, l := range leases {
			h := l.holder()
			states[i] = pollwatch.Lease{Name: l.name, Token: l.token, Session: h.Session, Remaining: h.Remaining}
		}
		return states, nil
	}}
}

// readLeases returns a lease for each name, in order. Without names, it returns all leases that are held.
func readLeases(ctx context.Context, names []string, read ReadFunc) (leases []lease, err error) {
	err = read(ctx, names, func(row Row) error {
		var l lease
		err := row.Scan(&l.name, &l.token, &l.session, &l.label, &l.remaining)
		leases = append(leases, l)
		return err
	})
	if err != nil || len(names) == 0 {
		return leases, err
	}
	byName := make(map[string]lease, len(leases))
	for _, l := range leases {
		byName[l.name] = l
	}
	leases = make([]lease, len(names))
	for i, name := range names {
		leases[i] = byName[name]
		leases[i].name = name // also if the name was never used
	}
	return leases, nil
}
