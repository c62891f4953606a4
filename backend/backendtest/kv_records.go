package backendtest

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/cas"
)

// similarKeys are confused by a store that folds case, or takes a prefix for a pattern.
var similarKeys = strings.Fields(`note/a note/A note/a_ note/a_1 note/A_1 note/a.1 note/ab1 note/a-1 note/a:1
	note/ba_1 lease/a_1 lease/note due/1 due-1/a`)

// similarPrefixes each match only some of similarKeys.
var similarPrefixes = []string{"note/a_", "note/a.", "note/a:", "note/A", "note/c"}

func (s *kvSuite) createAll(keys ...string) (records []cas.Entry) {
	s.Helper()
	for _, key := range keys {
		s.expectRecord("keys are exact, and Get returns no version and no error for a key without a record", cas.Entry{Key: key})
		records = append(records, s.create(key))
	}
	return records
}

func kvKeepsRecords(s *kvSuite) {
	long := "session/" + strings.Repeat("n", backend.MaxName-1)
	records := append(s.createAll(similarKeys...), s.createAll(long+"a", long+"b")...)
	records[0] = s.put(s.kv, records[0], fmt.Appendf(nil, `{"test":%q}`, strings.Repeat(`é"'\ `, 512)))
	for _, e := range records {
		s.expectRecord("Get must return the value and the version of the last Put", e)
	}
}

func kvComparesVersions(s *kvSuite) {
	old := s.create("lease/a")
	current := s.put(s.peer, old, s.newValue())
	_, err := s.kv.Put(s.ctx(), old.Key, s.newValue(), old.Version)
	s.expectChanged("Put must refuse an earlier version", err)
	_, err = s.kv.Put(s.ctx(), old.Key, s.newValue(), "")
	s.expectChanged("Put with the empty version must not replace a record", err)
	s.expectChanged("Delete must refuse an earlier version", s.kv.Delete(s.ctx(), old.Key, old.Version))
	s.expectRecord("a refused write must change nothing", current)
}

func kvDeletedStaysDeleted(s *kvSuite) {
	const rule = "Put with a version must not recreate a deleted record, because that revives an ended session"
	for _, e := range s.createAll("lease/a", "session/a") {
		s.delete(e)
		s.expectRecord("Get must return no version for a deleted record", cas.Entry{Key: e.Key})
		_, err := s.peer.Put(s.ctx(), e.Key, s.newValue(), e.Version)
		s.expectChanged(rule, err)
		s.expectRecord(rule, cas.Entry{Key: e.Key})
		if err := s.peer.Delete(s.ctx(), e.Key, e.Version); err != nil {
			s.expectChanged("Delete of a missing record must not fail in a different way", err)
		}
	}
}

// Writers race to create a record, to update it, and to update or delete it.
func kvWritesAreAtomic(s *kvSuite) {
	const rounds, writers = 30, 4
	for round := range rounds {
		e := cas.Entry{Key: fmt.Sprint("lease/", round)}
		if round%3 > 0 {
			e = s.create(e.Key)
		}
		ctx := s.ctx()
		winners := make(chan cas.Entry, writers)
		s.parallel(writers, func(i int) (err error) {
			written := cas.Entry{Key: e.Key, Value: fmt.Appendf(nil, `{"writer":"%d"}`, i)}
			if round%3 == 2 && i == round%writers {
				err = s.either(i).Delete(ctx, e.Key, e.Version)
			} else {
				written.Version, err = s.either(i).Put(ctx, e.Key, written.Value, e.Version)
			}
			if err == nil && e.Version != "" && written.Version == e.Version {
				return fmt.Errorf(repeatedVersion, e.Key, e.Version)
			}
			if err == nil {
				winners <- written
			}
			return nil // any error is allowed: it leaves the outcome open
		})
		if len(winners) > 1 {
			s.Fatalf("Put and Delete must be atomic: %d writes of %q with the version %q have succeeded", len(winners), e.Key, e.Version)
		} else if len(winners) == 1 {
			s.expectRecord("Put and Delete must be atomic, so only the write that succeeds has an effect", <-winners)
		}
	}
}

func kvListsByPrefix(s *kvSuite) {
	records := s.createAll(similarKeys...)
	records[0] = s.update(records[0])
	s.delete(s.create("note/deleted"))
	for _, prefix := range []string{"note/", "lease/", "due/", "due-1/", "index/"} {
		s.expectList("List must return the current records whose keys begin with the prefix", prefix, records, s.peer.List)
	}
	for _, prefix := range similarPrefixes {
		entries, _ := s.kv.List(s.ctx(), prefix) // List need not support a prefix that goes beyond the slash
		for _, e := range entries {
			if !strings.HasPrefix(e.Key, prefix) {
				s.Fatalf("a prefix is literal text, so escape it in a pattern: List(%q) returned %q", prefix, e.Key)
			}
		}
	}
}

func kvErrorsAreNotAnswers(s *kvSuite) {
	for i, ctx := range endedContexts() {
		records := s.createAll(numbered(fmt.Sprint("lease/", i, "-%d"), 3)...)
		expectWrite := func(method string, want cas.Entry, err error) {
			if errors.Is(err, cas.ErrChanged) {
				s.Fatalf("ErrChanged is only for a different version: %s with the current version returned it for %q", method, ctx.Err())
			} else if err == nil {
				s.expectRecord(method+" must return an error unless it has written", want)
			}
		}
		for _, e := range []cas.Entry{records[0], {Key: records[0].Key + "-new"}} {
			e.Value = s.newValue()
			err := s.returns("Put", func() (err error) {
				e.Version, err = s.kv.Put(ctx, e.Key, e.Value, e.Version)
				return err
			})
			expectWrite("Put", e, err)
		}
		err := s.returns("Delete", func() error { return s.kv.Delete(ctx, records[1].Key, records[1].Version) })
		expectWrite("Delete", cas.Entry{Key: records[1].Key}, err)
		s.eventually("a failed read must return an error, and not a missing record", func() error {
			return s.returns("Get or List", func() error { return s.readsOrFails(ctx, records[2].Key) })
		})
	}
}

// readsOrFails returns an error if Get or List succeeds without the record of a lease.
func (s *kvSuite) readsOrFails(ctx context.Context, key string) error {
	if e, err := s.kv.Get(ctx, key); err == nil && e.Version == "" {
		return fmt.Errorf("the result of Get hides %q", ctx.Err())
	}
	if all, err := s.kv.List(ctx, "lease/"); err == nil && byKey(all)[key].Version == "" {
		return fmt.Errorf("the result of List hides %q", ctx.Err())
	}
	return nil
}

func kvCancelledCallsDoNotWait(s *kvSuite) {
	old := s.create("lease/a")
	s.update(old)
	answered := func(err error) bool { return err == nil || errors.Is(err, cas.ErrChanged) }
	s.expectNoWait("Get", func(ctx context.Context) bool { return succeeds(s.kv.Get(ctx, old.Key)) })
	s.expectNoWait("List", func(ctx context.Context) bool { return succeeds(s.kv.List(ctx, "lease/")) })
	s.expectNoWait("Delete", func(ctx context.Context) bool { return answered(s.kv.Delete(ctx, old.Key, old.Version)) })
	s.expectNoWait("Put", func(ctx context.Context) bool {
		_, err := s.kv.Put(ctx, old.Key, old.Value, old.Version)
		return answered(err)
	})
}
