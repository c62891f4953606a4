package backendtest

import (
	"context"
	"errors"
	"reflect"
	"sync"
	"time"

	"github.com/simba-go/simba/backend/cas"
)

// coarsestClock is the error that the checks allow a server's clock, which may count whole seconds.
const coarsestClock = time.Second

// optional returns an optional interface of the KV, or skips the check.
func optional[T any](s *kvSuite) T {
	s.Helper()
	kv, ok := s.kv.(T)
	if !ok {
		s.Skipf("the KV is not a %v", reflect.TypeFor[T]())
	}
	return kv
}

func kvPager(s *kvSuite) {
	pager := optional[cas.Pager](s)
	records := s.createAll(similarKeys...)
	allPages := func(ctx context.Context, prefix string) ([]cas.Entry, error) { return listPages(ctx, pager, prefix, 3) }
	s.expectList("ListPage must return each record on at least one page", "note/", records, allPages)
	for _, prefix := range similarPrefixes {
		s.expectList("the prefix of ListPage is literal text, so escape it in a pattern", prefix, records, allPages)
	}
}

// listPages returns the records on all pages.
func listPages(ctx context.Context, pager cas.Pager, prefix string, limit int) (all []cas.Entry, err error) {
	for cursor := ""; ctx.Err() == nil; {
		var page []cas.Entry
		page, cursor, err = pager.ListPage(ctx, prefix, cursor, limit)
		all = append(all, page...)
		if err != nil || cursor == "" {
			return all, err
		}
	}
	return nil, errors.New("the pages do not end")
}

func kvNotifier(s *kvSuite) {
	notifier := optional[cas.Notifier](s)
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	var reported sync.Map // the last Entry of each key
	ended := make(chan error, 1)
	go func() { ended <- notifier.Watch(ctx, "lease/", func(e cas.Entry) { reported.Store(e.Key, e) }) }()
	take := func(want cas.Entry) bool {
		got, ok := reported.LoadAndDelete(want.Key)
		return ok && sameRecord(got.(cas.Entry), want)
	}
	s.waitFor("Watch reports the zero Entry when it has begun", func() bool { return take(cas.Entry{}) })
	e := cas.Entry{Key: "lease/a"}
	for range 2 {
		e = s.put(s.peer, e, s.newValue())
		s.waitFor("Watch reports each written record, or the zero Entry", func() bool { return take(e) || take(cas.Entry{}) })
	}
	cancel()
	if err := s.returns("Watch", func() error { return <-ended }); err != nil {
		s.Fatalf("Watch must return nil when its context is done: it returned %v", err)
	}
}

func kvAger(s *kvSuite) {
	ager := optional[cas.Ager](s)
	old := s.create("session/a")
	wait := time.Sleep
	if s.store.Advance != nil {
		wait = s.store.Advance
	}
	wait(coarsestClock * 3 / 2)
	began := time.Now()
	e := s.update(old)
	s.eventually("Age must count from the last write of a record", func() error {
		age, err := ager.Age(s.ctx(), e.Key, e.Version)
		if most := time.Since(began); err == nil && age > most+coarsestClock {
			s.Fatalf("Age must count from the last write, on the server's clock: it returned %v after %v", age, most)
		}
		return err
	})
	s.eventually("Age must return ErrChanged for a different version", func() error {
		age, err := ager.Age(s.ctx(), old.Key, old.Version)
		if errors.Is(err, cas.ErrChanged) {
			return nil
		} else if age > 0 {
			return errors.New("it returned an age")
		}
		return err // an age of 0 is unknown
	})
}

func kvClock(s *kvSuite) {
	clock := optional[cas.Clock](s)
	read := func() (time.Time, time.Duration) {
		now, precision, err := clock.Now(s.ctx())
		if err != nil || precision < 0 {
			s.Fatalf("Now must return the server's time or the zero time: got the precision %v and the error %v", precision, err)
		}
		return now, precision
	}
	first, precision := read()
	if first.IsZero() {
		s.Skip("the server does not tell the time")
	}
	if s.store.Advance != nil {
		s.store.Advance(precision + coarsestClock)
	} else {
		time.Sleep(precision)
	}
	s.waitFor("Now returns a time that the server's clock has shown during the call, so it advances", func() bool {
		now, _ := read()
		return now.After(first)
	})
}

// The size is an estimate, so any number is right.
func kvSizer(s *kvSuite) {
	if _, err := optional[cas.Sizer](s).Size(s.ctx()); err != nil {
		s.Fatalf("Size must return an estimate, or a negative number if it has none: %v", err)
	}
}

func kvPurger(s *kvSuite) {
	purger := optional[cas.Purger](s)
	old := s.create("note/a")
	e := s.update(old)
	_ = purger.Purge(s.ctx(), old.Key, old.Version) // it may report the later version
	s.expectRecord("Purge must keep a record that has a later version", e)
	if err := purger.Purge(s.ctx(), e.Key, e.Version); err != nil {
		s.Fatalf("Purge: %v", err)
	}
	s.expectRecord("Purge must remove a record that has the given version", cas.Entry{Key: e.Key})
}
