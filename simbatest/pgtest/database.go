package pgtest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"github.com/simba-go/simba/simbatest/internal/resource"
)

// Database is the database of a [Server] during one case.
type Database struct {
	server  *Server
	ownCase *resource.Case

	// Only the scheduler's goroutine uses these, and the steps for which it waits.
	relays   []*relay // that have a session, the oldest first
	waiting  []*relay // whose request the server has not answered, the oldest first
	sessions int      // that were opened

	mu         sync.Mutex
	pools      []func() // close them
	readsClock bool     // a statement of the service has; see [Database.observe]
	readsXmin  bool
}

// Reset gives the database the rows and sequences that it had after the migration. Call it once in
// the setup of [simbatest.Check], with the T of that function. The pools and connections of the
// service end with the case.
//
// It fails the test if an earlier case has created or dropped a table, or has added a column. It
// also compares the result with the database after the migration: in the first cases, in a few
// later ones, and after a failure. A difference ends the check. With [RealTime] and without
// [Strict], the summary or the story only names it.
func (s *Server) Reset(t *rapid.T) *Database {
	if time.Now().Before(s.firstDay) {
		panic(resource.Abort{Err: resource.TooEarly{Start: s.firstDay}})
	}
	if s.isInUse.Swap(true) {
		s.abort(errors.New("the database is in use; call Reset once in each case, and New in each parallel test"))
	}
	d := &Database{server: s, ownCase: resource.CaseOf(t)}
	d.ownCase.OnEnd(d.review)
	s.currentCase.Store(d.ownCase)
	t.Cleanup(d.close)
	s.must(s.resetObserver)
	s.observer.Config().Tracer.(*propertyGuard).database = d
	s.must(s.snapshot.reset)
	if s.isStrict && s.snapshot.leak != nil {
		s.abort(fmt.Errorf("%w; or accept that with pgtest.RealTime() and without pgtest.Strict()", s.snapshot.leak))
	}
	// setval leaves the values that a session has cached. In real time, this statement could start
	// a reader of pgx outside of the bubble.
	if _, err := s.observer.Exec(context.Background(), "DISCARD SEQUENCES"); err != nil {
		s.abort(err)
	}
	return d
}

func (d *Database) onClose(closePool func()) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.pools = append(d.pools, closePool)
}

func (d *Database) close() {
	defer d.server.isInUse.Store(false)
	d.mu.Lock()
	for _, closePool := range d.pools {
		go closePool() // it never returns if the service has leaked a connection
	}
	d.mu.Unlock()
	synctest.Wait()
	// An error has ended this case already, or will end the next one.
	_ = d.server.realTime.run(func(ctx context.Context) (err error) {
		for _, r := range slices.Clone(d.relays) {
			err = errors.Join(err, d.endSession(ctx, r))
		}
		return err
	})
}

// endSession closes the session of a relay, and waits until the server has freed its locks.
func (d *Database) endSession(ctx context.Context, r *relay) (err error) {
	if slices.Contains(d.waiting, r) { // the server would not notice a closed connection
		_, err = d.server.admin.Exec(ctx, "SELECT pg_terminate_backend($1)", int32(r.session.PID))
	}
	d.relays, d.waiting = without(d.relays, r), without(d.waiting, r)
	return errors.Join(err, r.session.close(ctx))
}

func without(relays []*relay, r *relay) []*relay {
	return slices.DeleteFunc(relays, func(other *relay) bool { return other == r })
}
