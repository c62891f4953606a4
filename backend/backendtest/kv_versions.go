package backendtest

import (
	"context"
	"runtime"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/simba-go/simba/backend/cas"
)

// repeatedVersion is the message for a key and its version.
const repeatedVersion = "a key must never have the same version for two values, even after a Delete, or a lock gets two holders: " +
	"%q has the version %q again; a version made of the time repeats within one tick of the clock, and a counter " +
	"in the record repeats after a Delete; use a random version, or one counter in the store for all records"

// raceRounds yields the numbers of at least four rounds. A fast store gets more, because its races
// are narrower.
func raceRounds(yield func(int) bool) {
	const least, most, enough = 4, 500, 100 * time.Millisecond
	began := time.Now()
	for round := 0; round < least || round < most && time.Since(began) < enough; round++ {
		if !yield(round) {
			return
		}
	}
}

func kvVersionsNeverReturn(s *kvSuite) {
	seen := make(map[string]bool)
	for life := range raceRounds {
		e := cas.Entry{Key: "lease/a"}
		for range 6 {
			e = s.put(s.either(life), e, s.newValue())
			if seen[e.Version] {
				s.Fatalf(repeatedVersion, e.Key, e.Version)
			}
			seen[e.Version] = true
		}
		s.delete(e)
	}
}

// A peer replaces a record as soon as it appears, while the Put that has written it is still running.
func kvPutReturnsItsOwnVersion(s *kvSuite) {
	began := time.Now()
	e := s.create("lease/a")
	delay := min(3*time.Since(began)+time.Millisecond, 20*time.Millisecond, s.config.Patience/500)
	for round := range raceRounds {
		ctx := s.ctx()
		if round < 3 {
			ctx = slowContext{ctx, delay}
		}
		if round%2 == 1 {
			e = cas.Entry{Key: "lease/" + strconv.Itoa(round)}
		}
		if e = s.overtakePut(ctx, e); e.Version == "" {
			e = s.create("lease/after-" + strconv.Itoa(round))
		}
	}
}

// overtakePut makes one such race. It returns the record, without a version if a write has failed.
func (s *kvSuite) overtakePut(ctx context.Context, old cas.Entry) cas.Entry {
	first := cas.Entry{Key: old.Key, Value: s.newValue()}
	second := cas.Entry{Key: old.Key, Value: s.newValue()}
	var seen string // the version of first, as the peer has read it
	var returned atomic.Bool
	var firstErr, secondErr error
	peerCtx := s.ctx()
	s.parallel(2, func(i int) error {
		if i == 0 {
			defer returned.Store(true)
			first.Version, firstErr = s.kv.Put(ctx, old.Key, first.Value, old.Version)
			return nil
		}
		for ; seen == "" && !returned.Load(); runtime.Gosched() {
			if got, err := s.peer.Get(peerCtx, old.Key); err == nil && sameValue(got.Value, first.Value) {
				seen = got.Version
				second.Version, secondErr = s.peer.Put(peerCtx, old.Key, second.Value, seen)
			}
		}
		return nil
	})
	switch {
	case firstErr != nil || secondErr != nil:
		return cas.Entry{}
	case seen == "":
		return first
	case first.Version != seen:
		s.Fatalf("Put must return the version of its own write, or its caller overwrites the next holder of a lock: "+
			"Put(%q) wrote the version %q, but returned %q after a later write; "+
			"do not read the version back with a second request", old.Key, seen, first.Version)
	}
	return second
}

// slowContext sleeps in Done and Err. A driver calls those for each request, so a different writer
// gets time between two requests of one call.
type slowContext struct {
	context.Context
	delay time.Duration
}

func (c slowContext) Done() <-chan struct{} {
	time.Sleep(c.delay)
	return c.Context.Done()
}

func (c slowContext) Err() error {
	time.Sleep(c.delay)
	return c.Context.Err()
}
