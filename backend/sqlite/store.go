// Package sqlite is a store in a file: processes of one machine that open the same SQLite database compete for
// leases without a server. Start with [Open].
//
// It uses a port of SQLite to Go, so it needs no C compiler. The file must be on a local disk, and all of the
// processes must run under one kernel. The manual, docs/backends/sqlite.md, explains this and other limits, and
// common errors.
//
// The guarantees hold even if processes are killed, are suspended in a write, or run out of disk
// space.
//
// The store needs Linux with /proc, macOS or Windows, whose clock all processes share. It refuses
// cluster file systems, most folders that a virtual machine shares with its host, gVisor and Kata
// containers. It refuses a folder that Docker Desktop shares, or warns of it.
//
// Sessions expire by the time since the start of the machine. So a process that CRIU has saved must
// not continue after a restart of the machine. Kept keys and rate limits use the wall clock, so
// setting it forward shortens their times.
//
// Job records wait for the disk, and locks rarely do. The file -wal has the last writes, so copy or
// move it with the database. It grows to 4 MB. If it keeps growing, a reader is stopped, or a shell
// has an open transaction. The files -queue and -next are only locks that put writers in order.
//
// The command .dump of sqlite3 also makes a backup. After a restore, wait for at least a second, so
// that the wall clock passes the last token.
package sqlite

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/sqlstore"
)

// Store is an open database. It is safe for concurrent use, and all clients of a process can share one.
//
// A call returns soon after its context is done, even if other processes keep the file locked. An error that
// says "not done" means that the call had no effect and will have none later. Only a write for which the disk
// does not answer cannot be cancelled.
type Store struct {
	path      string // absolute, without symbolic links
	mustExist bool
	readOnly  error // ErrReadOnly or ErrFull if the store cannot write, and so keeps no connections; see readOnce
	environment

	lifetime    context.Context // done after Close
	endLifetime context.CancelFunc

	writer  *serialConn // opens and closes sessions, acquires and releases leases
	renewer *serialConn // renews sessions, so that other calls of this process do not delay renewals
	reader  *serialConn // reads

	poller *poller // notifies the watches
	relief sqlstore.Relief

	restored string // why notes may be missing, until a client was warned; guarded by the writer's turn

	onDockerDesktop atomic.Bool // checkPath has found the file in one of its shared folders

	mu    sync.Mutex
	files fileSet // the files that the connections should have open

	closeOnce sync.Once
	closeErr  error // the result of Close
}

var (
	_ backend.Store     = (*Store)(nil)
	_ backend.Driver    = (*Store)(nil)
	_ backend.Watcher   = (*Store)(nil)
	_ backend.NoteStore = (*Store)(nil)
	_ backend.Taker     = (*Store)(nil)
)

// environment is what a store needs from the operating system. Tests replace it.
type environment struct {
	clock             actor.Clock                                // the same for all processes that use the file
	wall              func() time.Time                           // the wall clock; new tokens are at least its time in microseconds
	networkFileSystem func(path string) (kind string, err error) // see the function of that name
}

// Option configures [Open].
type Option func(*Store)

// MustExist makes [Open] return [ErrNoFile] if there is no file, instead of creating one. It is for programs
// that only inspect leases: it does not upgrade the file, and permission to read it is enough for
// [Store.Inspect], [Store.Watch] and reading notes. They also work if the disk is full.
func MustExist() Option { return func(s *Store) { s.mustExist = true } }

// Open opens the database at path, and creates it if it does not exist. Its folder must exist. Open also
// creates two lock files beside it, with the suffixes -queue and -next, and SQLite adds -wal and -shm. ctx
// limits only the time to open. Open upgrades a file of an older format, unless processes still use it.
//
// Open does not change a database of another application. Errors match [ErrForeign], [ErrNotDatabase],
// [ErrVersion], [ErrNetwork] and the other errors of this package.
func Open(ctx context.Context, path string, options ...Option) (*Store, error) {
	env, err := realEnvironment()
	if err != nil {
		return nil, err
	}
	return open(ctx, path, env, options...)
}

func realEnvironment() (environment, error) {
	clock, err := sharedClock()
	return environment{clock: clock, wall: time.Now, networkFileSystem: networkFileSystem}, err
}

func open(ctx context.Context, path string, env environment, options ...Option) (*Store, error) {
	resolved, err := resolve(path)
	if err != nil {
		return nil, err
	}
	s := &Store{path: resolved, environment: env}
	for _, o := range options {
		o(s)
	}
	s.lifetime, s.endLifetime = context.WithCancel(context.Background())
	s.writer, s.renewer, s.reader = newSerialConn(s), newSerialConn(s), newSerialConn(s)
	s.poller = newPoller(s)
	err = s.connect(ctx)
	for _, cause := range []error{ErrReadOnly, ErrFull} {
		if s.mustExist && errors.Is(err, cause) {
			s.readOnly = cause
			err = s.reader.read(ctx, (*conn).checkFormat)
		}
	}
	if err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
}

// connect opens all connections, so that Open returns their errors and the first renewal is not slower than the
// others.
func (s *Store) connect(ctx context.Context) error {
	if err := s.writer.use(ctx, func() error { return s.reopenIfReplaced(ctx) }); err != nil {
		return err
	}
	if err := s.openFairLocks(); err != nil {
		return s.wrapErr(err)
	}
	for _, sc := range []*serialConn{s.renewer, s.reader} {
		if err := sc.use(ctx, func() error { return sc.connect(ctx) }); err != nil {
			return err
		}
	}
	return nil
}

// disconnect closes the connections until their next use. They share one mapping of -shm, which
// SQLite rebuilds only after all of them were closed.
func (s *Store) disconnect(ctx context.Context) {
	for _, sc := range []*serialConn{s.writer, s.renewer, s.reader} {
		_ = sc.use(ctx, sc.disconnect) // the next attempt to open a session repeats it
	}
}

// openFairLocks opens the lock files for the two connections that write. Both use the file -next, and each opens it
// separately, because the locks must also work between the connections of one process.
func (s *Store) openFairLocks() error {
	for _, l := range []struct {
		conn   *serialConn
		suffix string
	}{{s.writer, "-queue"}, {s.writer, "-next"}, {s.renewer, "-next"}} {
		lock, err := openFairLock(s.path + l.suffix)
		if err != nil {
			return err
		}
		l.conn.fairLocks = append(l.conn.fairLocks, lock)
	}
	return nil
}

// TokensAreTimes implements [backend.TokenClock].
func (s *Store) TokensAreTimes() bool { return true }

// Behavior implements [backend.Store] with [backend.ServeCounting].
func (s *Store) Behavior() actor.Behavior { return backend.ServeCounting(s) }

// Close closes the database. Sessions that are still open live until they expire. Close waits only for a
// transaction that is running: calls that wait for the file return [ErrClosed]. A second Close returns the
// result of the first one.
func (s *Store) Close() error {
	s.closeOnce.Do(func() {
		s.endLifetime()
		var errs []error
		for _, sc := range []*serialConn{s.writer, s.renewer, s.reader} {
			sc.turn <- struct{}{} // never released, so that no later call gets the turn
			errs = append(errs, sc.disconnect())
			for _, l := range sc.fairLocks {
				errs = append(errs, l.close())
			}
		}
		s.closeErr = s.wrapErr(errors.Join(errs...))
	})
	return s.closeErr
}

// currentFiles returns the files that the store uses.
func (s *Store) currentFiles() fileSet {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.files
}

// reopenIfReplaced opens the file that is at the path now, unless the store uses it already. The caller has the
// writer's turn. The other connections switch to the new file when they are used next.
func (s *Store) reopenIfReplaced(ctx context.Context) error {
	if s.readOnly != nil {
		return s.readOnly
	}
	if old := s.currentFiles(); old[0] != nil {
		if old.checkUnchanged(s.path) == nil {
			return nil
		}
		if err := old.checkStaleWAL(s.path); err != nil {
			return err
		}
	}
	c, err := s.openDatabase(ctx)
	if err != nil {
		return err
	}
	if old := s.currentFiles(); old[0] != nil && !old.same(c.files) {
		s.restored = "was deleted or replaced"
	}
	err = s.writer.disconnect()
	s.writer.conn = c
	s.mu.Lock()
	defer s.mu.Unlock()
	s.files = c.files
	return err
}
