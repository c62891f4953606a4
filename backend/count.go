package backend

import (
	"context"
	"errors"
	"time"
)

// ErrNoCounts is the answer of a store that does not count calls, for example before its migration.
// Nothing has changed at the store. Limiters then keep their counts in notes, under a lease.
var ErrNoCounts = errors.New("simba: this store does not count calls (backend.CountingStore, served with backend.ServeCounting)")

const (
	// MaxCountKey is the largest length of [Count.Key], in bytes.
	MaxCountKey = MaxName + 32
	// MaxCount limits the numbers in a [Count], so that a floating-point number can hold their sums.
	MaxCount = 1 << 50
)

// Tally is what a store knows of a key of a rate limit, at one moment of its clock. A key without
// calls has the zero Tally.
type Tally struct {
	// Used is the number of calls that the key has used, and not yet regained.
	Used int64
	// Elapsed is the time for which the key has been regaining the next of them.
	Elapsed time.Duration
	// Left is the time until the store forgets the key.
	Left time.Duration
}

// After returns the tally d later, if the key regains one call in each step. d is not negative.
func (t Tally) After(d, step time.Duration) Tally {
	t.Elapsed, t.Left = t.Elapsed+d, t.Left-d
	t.Used -= int64(t.Elapsed / step)
	t.Elapsed %= step
	if t.Used <= 0 || t.Left <= 0 {
		return Tally{}
	}
	return t
}

// Count asks to change the [Tally] of a key. [Count.Apply] is the rule.
//
// Burst × Step + Within is below ten years if Calls is above zero.
type Count struct {
	// Key has the characters of a name, and blanks. Keys are separate from the names of leases and notes.
	Key string
	// Calls is the most calls to count. With zero, the store only reads. Below zero, it takes calls back.
	Calls int64
	// Size is at least 1. The store counts a multiple of it.
	Size int64
	// Step is the time in which the key regains one call. It is above zero, and may differ each time.
	Step time.Duration
	// Burst is the most calls that the key may have used.
	Burst int64
	// Within adds the calls that the key regains in that time to Burst. It is not negative.
	Within time.Duration
}

// CountResult has the calls that a [Count] has Counted, and the key's Tally after that.
type CountResult struct {
	Counted int64
	Tally
}

// Apply returns the result of c for a key that has the tally t. A key that is beyond Burst and Within
// gets no calls back either. Unless Counted differs from zero, the store writes nothing.
func (c Count) Apply(t Tally) CountResult {
	t = t.After(0, c.Step)
	room := c.Burst + int64((c.Within+t.Elapsed)/c.Step) - t.Used
	if room < 0 {
		return CountResult{Tally: t}
	}
	counted := max(-t.Used, min(c.Calls, room-room%c.Size))
	t.Used += counted
	if counted > 0 {
		t.Left = time.Duration(t.Used)*c.Step - t.Elapsed
	}
	return CountResult{counted, t.After(0, c.Step)}
}

// MustLast reports whether the store has to wait for its disk, as it does for a note. If not, the key
// regains its calls sooner than a server restarts.
func (c Count) MustLast() bool {
	return c.Calls != 0 && (c.Calls < 0 || time.Duration(c.Burst)*c.Step+c.Within > time.Second)
}

// MayRepeat reports whether a driver may send c again although the store may have carried it out.
// Counting twice wastes calls, but taking calls back twice would exceed the rate.
func (c Count) MayRepeat() bool { return c.Calls >= 0 || c.Calls == -MaxCount }

type (
	// CountRequest carries out Counts. Each is atomic and uses the store's clock; the batch need not be
	// atomic. The request needs no session, and works while the store withholds leases. A client sends
	// it only if its [OpenAnswer] had Counts. The answer is a [CountAnswer].
	//
	// A [SweepNotesRequest] also removes the keys that the store may forget, unless they expire by
	// themselves.
	CountRequest struct {
		Call
		Counts []Count // 1 to [MaxBatch], in the byte order of their keys, without repetition
	}
	// CountAnswer answers [CountRequest] with one result for each count, in order. ID and Err are as
	// in all answers.
	CountAnswer struct {
		ID      uint64
		Err     error
		Results []CountResult // nil after an error
	}
)

// CountingStore is a [Driver] that counts the calls of rate limits in one round trip. Pass it to
// [ServeCounting].
type CountingStore interface {
	ExtendedNoteStore
	// Count returns a result for each count, in order; see [CountRequest]. The store may round the
	// times that it keeps up to a microsecond. If its clock is set back, no key stays blocked for
	// that time.
	Count(ctx context.Context, counts []Count) ([]CountResult, error)
	// ListTallies returns a page of keys, in no particular order, so that they can be copied. It omits
	// those that the store has forgotten. cursor is empty for the first page, and otherwise
	// [TallyPage.Next]. It needs only read permission. The error matches [ErrNoCounts] only if the store
	// cannot have any key, because a copy then goes on without them.
	ListTallies(ctx context.Context, cursor string) (TallyPage, error)
}

// TallyPage is a part of the list of keys. A page may be empty although more follow.
type TallyPage struct {
	// Tallies are by key. The store knows no step here, so Used is that of the last write, and
	// Elapsed may be several steps.
	Tallies map[string]Tally
	Next    string // the cursor of the next page; empty after the last one
}
