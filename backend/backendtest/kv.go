package backendtest

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"strings"
	"time"

	"github.com/simba-go/simba/backend/cas"
)

// kvChecks test the contract of [cas.KV] directly. Through a driver, a broken rule may show only
// after a rare sequence of calls.
func kvChecks() []check {
	return []check{
		{"KVKeepsRecords", onKV(kvKeepsRecords)},
		{"KVComparesVersions", onKV(kvComparesVersions)},
		{"KVDeletedStaysDeleted", onKV(kvDeletedStaysDeleted)},
		{"KVVersionsNeverReturn", onKV(kvVersionsNeverReturn)},
		{"KVPutReturnsItsOwnVersion", onKV(kvPutReturnsItsOwnVersion)},
		{"KVWritesAreAtomic", onKV(kvWritesAreAtomic)},
		{"KVListsByPrefix", onKV(kvListsByPrefix)},
		{"KVListsManyRecords", onKV(kvListsManyRecords)},
		{"KVErrorsAreNotAnswers", onKV(kvErrorsAreNotAnswers)},
		{"KVCancelledCallsDoNotWait", onKV(kvCancelledCallsDoNotWait)},

		{"KVPager", onKV(kvPager)},
		{"KVNotifier", onKV(kvNotifier)},
		{"KVAger", onKV(kvAger)},
		{"KVClock", onKV(kvClock)},
		{"KVSizer", onKV(kvSizer)},
		{"KVPurger", onKV(kvPurger)},
	}
}

// kvSuite is the environment of a check of a KV. It opens no session, so the drivers are idle.
type kvSuite struct {
	*suite
	kv     cas.KV
	peer   cas.KV // that of Store.Peer, or else kv
	values int
}

func onKV(run func(*kvSuite)) func(*suite) {
	return func(s *suite) {
		k := &kvSuite{suite: s, kv: cas.KVOf(s.drivers[0]), peer: cas.KVOf(s.drivers[len(s.drivers)-1])}
		if k.kv == nil {
			s.Skip("the driver is not a cas.Store")
		}
		if k.peer == nil {
			k.peer = k.kv
		}
		run(k)
	}
}

// ctx returns the context for one call that must succeed.
func (s *kvSuite) ctx() context.Context {
	ctx, cancel := s.callContext()
	s.Cleanup(cancel)
	return ctx
}

// either returns the two KVs in turn.
func (s *kvSuite) either(i int) cas.KV { return []cas.KV{s.kv, s.peer}[i%2] }

// newValue returns a value that differs from all earlier ones, so that its hash does too.
func (s *kvSuite) newValue() []byte {
	s.values++
	return fmt.Appendf(nil, `{"test":"%d"}`, s.values)
}

func (s *kvSuite) create(key string) cas.Entry {
	s.Helper()
	return s.update(cas.Entry{Key: key})
}

func (s *kvSuite) update(e cas.Entry) cas.Entry {
	s.Helper()
	return s.put(s.kv, e, s.newValue())
}

func (s *kvSuite) put(kv cas.KV, e cas.Entry, value []byte) cas.Entry {
	s.Helper()
	version, err := kv.Put(s.ctx(), e.Key, value, e.Version)
	if err != nil || version == "" {
		s.Fatalf("Put must write a record that has the given version, and return the new one: "+
			"Put(%q, version %q) returned %q, %v", e.Key, e.Version, version, err)
	}
	if version == e.Version {
		s.Fatalf(repeatedVersion, e.Key, version)
	}
	return cas.Entry{Key: e.Key, Value: value, Version: version}
}

func (s *kvSuite) delete(e cas.Entry) {
	s.Helper()
	if err := s.kv.Delete(s.ctx(), e.Key, e.Version); err != nil {
		s.Fatalf("Delete must delete a record that has the given version: Delete(%q, %q): %v", e.Key, e.Version, err)
	}
}

func (s *kvSuite) expectChanged(rule string, err error) {
	s.Helper()
	if !errors.Is(err, cas.ErrChanged) {
		s.Fatalf("%s: the call returned %v, want cas.ErrChanged", rule, err)
	}
}

// eventually repeats a read until it returns nil, because reads may be stale.
func (s *kvSuite) eventually(rule string, read func() error) {
	s.Helper()
	deadline := time.Now().Add(s.config.Patience)
	for err := read(); err != nil; err = read() {
		if time.Now().After(deadline) {
			s.Fatalf("%s: %v", rule, err)
		}
		time.Sleep(10 * pollInterval)
	}
}

// expectRecord checks the result of Get. A want without a version stands for no record.
func (s *kvSuite) expectRecord(rule string, want cas.Entry) {
	s.Helper()
	s.eventually(rule, func() error {
		got, err := s.peer.Get(s.ctx(), want.Key)
		if err != nil || !sameRecord(got, want) {
			return fmt.Errorf("Get(%q) returned %.60q, %v; want %.60q", want.Key, got, err, want)
		}
		return nil
	})
}

// expectList checks that list returns exactly those of the records whose keys begin with prefix.
func (s *kvSuite) expectList(rule, prefix string, records []cas.Entry, list func(context.Context, string) ([]cas.Entry, error)) {
	s.Helper()
	want := byKey(records)
	maps.DeleteFunc(want, func(key string, _ cas.Entry) bool { return !strings.HasPrefix(key, prefix) })
	s.eventually(rule, func() error {
		got, err := list(s.ctx(), prefix)
		if err != nil || !maps.EqualFunc(byKey(got), want, sameRecord) {
			return fmt.Errorf("got %.30q, %v for the prefix %q; want %.30q", byKey(got), err, prefix, want)
		}
		return nil
	})
}

func byKey(entries []cas.Entry) map[string]cas.Entry {
	records := make(map[string]cas.Entry)
	for _, e := range entries {
		records[e.Key] = e
	}
	return records
}

// sameRecord compares versions and values.
func sameRecord(a, b cas.Entry) bool {
	if a.Version == "" || a.Version != b.Version {
		return a.Version == b.Version
	}
	return sameValue(a.Value, b.Value)
}

// sameValue allows a store to format JSON differently.
func sameValue(a, b []byte) bool {
	var x, y map[string]string
	return json.Unmarshal(a, &x) == nil && json.Unmarshal(b, &y) == nil && maps.Equal(x, y)
}
