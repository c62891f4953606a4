package sqlstore

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/simba-go/simba/backend"
)

// IsForCounts reports whether the name of an object, or the text of its step, is about the table or
// the routines that count calls. A store works without them.
func IsForCounts(text string) bool { return strings.Contains(text, "rate_tally") }

// MayRepeat reports whether a batch may be sent again although the server may have carried it out.
func MayRepeat(counts []backend.Count) bool {
	return !slices.ContainsFunc(counts, func(c backend.Count) bool { return !c.MayRepeat() })
}

// Tally returns the tally of a row whose times are in microseconds.
func Tally(used, elapsed, left int64) backend.Tally {
	if used <= 0 || left <= 0 {
		return backend.Tally{}
	}
	return backend.Tally{Used: used, Elapsed: Microseconds(max(0, elapsed)), Left: Microseconds(left)}
}

// TallyPage reads up to [backend.MaxBatch] rows in the order of their keys. Its zero value is ready
// for use.
type TallyPage struct {
	backend.TallyPage
	rows int
}

// Scan reads a key and the arguments of [Tally].
func (p *TallyPage) Scan(row Row) error {
	var key string
	var used, elapsed, left int64
	if err := row.Scan(&key, &used, &elapsed, &left); err != nil {
		return err
	}
	if p.Tallies == nil {
		p.Tallies = make(map[string]backend.Tally)
	}
	if t := Tally(used, elapsed, left); t.Used > 0 {
		p.Tallies[key] = t
	}
	if p.rows++; p.rows == backend.MaxBatch {
		p.Next = key
	}
	return nil
}

// ErrOldRevision is the error of a count in a database that has not been migrated.
var ErrOldRevision = backend.NewError(backend.ErrNoCounts, "these tables cannot count the calls of rate limits; run simba migrate")

// slowLimits is the effect of a database that does not count.
const slowLimits = "so rate limits use leases, which is slower and compares the clocks of clients"

// CountFindings returns a finding if the tables are too old to count, or the user lacks privileges
// for that, each of the form "UPDATE ON table".
func CountFindings(isOld bool, missing []string) []backend.Finding {
	f := backend.Finding{Check: "limits", Status: backend.Warning}
	switch {
	case isOld:
		f.Text, f.Advice = "these old tables cannot count calls, "+slowLimits, "run simba migrate"
	case len(missing) > 0:
		f.Text, f.Advice = "the user lacks the privileges to count calls, "+slowLimits, grantAdvice(missing)
	default:
		return nil
	}
	return []backend.Finding{f}
}

// denialTime is how long a [CountDenial] lasts. Each attempt may add an error to the server's log.
const denialTime = time.Minute

// CountDenial remembers that the server has refused to count, for lack of a privilege or an object.
// The zero value is ready, and safe for concurrent use.
type CountDenial struct{ last atomic.Pointer[denial] }

type denial struct {
	err error
	at  time.Time
}

// Err returns the error of a recent denial, or nil.
func (d *CountDenial) Err() error {
	if last := d.last.Load(); last != nil && time.Since(last.at) < denialTime {
		return last.err
	}
	return nil
}

// Record returns cause as an error that matches [backend.ErrNoCounts]. The first time, it also
// sends a warning with the advice.
func (d *CountDenial) Record(ctx context.Context, cause error, database, advice string) error {
	err := NoCounts(cause)
	if d.last.Swap(&denial{err, time.Now()}) == nil {
		backend.Warn(ctx, backend.StoreWarning{
			Cause: "limits", Text: fmt.Sprintf("%s: the server refuses to count calls, %s; %s", database, slowLimits, advice),
		})
	}
	return err
}

// NoCounts returns an error with the text of cause that also matches [backend.ErrNoCounts].
func NoCounts(cause error) error {
	return backend.NewError(errors.Join(backend.ErrNoCounts, cause), cause.Error())
}
