package redis

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/simba-go/simba/backend"
)

// The sizes in bytes of what lua/count.lua packs.
const (
	floatSize  = 8
	countSize  = 5 * floatSize
	resultSize = 4 * floatSize
	tallySize  = 4 * floatSize
)

// countAdvice is for a user who has only the permissions for leases and notes.
const countAdvice = "add +mget +set to the ACL of the user"

// countPrefix returns the beginning of the Redis keys that have tallies.
func (s *Store) countPrefix() string { return s.key("count:") }

// Count implements [backend.CountingStore] with one script. The error matches [backend.ErrNoCounts]
// if the user may not run MGET and SET.
func (s *Store) Count(ctx context.Context, counts []backend.Count) ([]backend.CountResult, error) {
	c := call{script: countScript, keys: make([]string, len(counts)), mayRepeat: true, anyMaster: true}
	prefix, packed := s.countPrefix(), make([]byte, 0, len(counts)*countSize)
	for i, count := range counts {
		c.keys[i] = prefix + count.Key
		packed = appendFloats(packed, count.Calls, count.Size, int64(count.Step), count.Burst, int64(count.Within))
		c.mayRepeat = c.mayRepeat && count.MayRepeat()
		c.waitReplicas = c.waitReplicas || count.MustLast()
	}
	c.args = []any{packed}
	answer, err := s.do(ctx, c)
	if errors.Is(err, ErrPermission) && !strings.Contains(err.Error(), "'wait'") { // WAIT follows the writes
		if !s.server.refusedCounts.Swap(true) {
			backend.Warn(ctx, backend.StoreWarning{
				Cause: "permissions",
				Text:  "Redis does not let this user count calls, so rate limits use leases, which are slower: " + countAdvice,
			})
		}
		return nil, backend.NewError(backend.ErrNoCounts, err.Error()+"; "+countAdvice)
	}
	if err != nil {
		return nil, err
	}
	var r replyReader
	results := r.countResults(answer, len(counts))
	return results, s.wrapErr(r.err)
}

// ListTallies implements [backend.CountingStore] with SCAN, which passes all keys of the server. It
// omits unreadable values.
func (s *Store) ListTallies(ctx context.Context, cursor string) (page backend.TallyPage, err error) {
	if _, err := strconv.ParseUint(cmp.Or(cursor, "0"), 10, 64); err != nil {
		return page, s.wrapErr(fmt.Errorf("invalid cursor %.40q: want that of the previous page", cursor))
	}
	prefix := s.countPrefix()
	answer, err := s.do(ctx, call{script: listTalliesScript, args: []any{cmp.Or(cursor, "0"), prefix + "*", backend.MaxBatch}})
	if errors.Is(err, ErrPermission) {
		return page, fmt.Errorf("%w; to list the keys of rate limits, add +scan +mget to the ACL of the user", err)
	}
	if err != nil {
		return page, err
	}
	var r replyReader
	fields := r.fields(answer, 4)
	if fields == nil {
		return page, s.wrapErr(r.err)
	}
	now, next, keys := r.number(fields[0]), r.text(fields[1]), r.texts(fields[2])
	values := r.fields(fields[3], len(keys))
	if r.err != nil {
		return page, s.wrapErr(r.err)
	}
	page.Tallies = make(map[string]backend.Tally, len(keys))
	for i, key := range keys {
		value, _ := values[i].(string)
		if t, ok := parseTally(value, now); ok {
			page.Tallies[strings.TrimPrefix(key, prefix)] = t
		}
	}
	if next != "0" {
		page.Next = next
	}
	return page, nil
}

// parseTally returns the tally in a value at the time now, in microseconds. It returns false if the
// tally is forgotten or unreadable.
func parseTally(value string, now int64) (backend.Tally, bool) {
	if len(value) != tallySize {
		return backend.Tally{}, false
	}
	f := parseFloats(value)
	for _, number := range f {
		if !(number >= 0 && number < 1<<62) { // also NaN
			return backend.Tally{}, false
		}
	}
	age := max(0, time.UnixMicro(now).Sub(time.UnixMicro(int64(f[3]))))
	t := backend.Tally{Used: int64(f[0]), Elapsed: time.Duration(f[1]) + age, Left: time.Duration(f[2]) - age}
	return t, t.Used > 0 && t.Left > 0
}

// countResults parses the answer of lua/count.lua to n counts.
func (r *replyReader) countResults(v any, n int) []backend.CountResult {
	packed := r.text(v)
	if len(packed) != n*resultSize {
		r.unexpected(v, fmt.Sprintf("a string of %d bytes", n*resultSize))
		return nil
	}
	results := make([]backend.CountResult, n)
	for i := range results {
		f := parseFloats(packed[i*resultSize:])
		results[i].Counted = int64(f[0])
		results[i].Tally = backend.Tally{Used: int64(f[1]), Elapsed: time.Duration(f[2]), Left: time.Duration(f[3])}
	}
	return results
}

func appendFloats(packed []byte, numbers ...int64) []byte {
	for _, n := range numbers {
		packed = binary.LittleEndian.AppendUint64(packed, math.Float64bits(float64(n)))
	}
	return packed
}

// parseFloats returns the first four numbers in packed.
func parseFloats(packed string) (numbers [4]float64) {
	for i := range numbers {
		numbers[i] = math.Float64frombits(binary.LittleEndian.Uint64([]byte(packed[i*floatSize:][:floatSize])))
	}
	return numbers
}
