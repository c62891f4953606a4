package sqlite

import (
	"context"
	"fmt"
	"os"
	"sync"
	"time"
)

// fairLock is a lock on a file beside the database. The operating system queues the processes that wait for
// it, and so puts them in order. SQLite's own lock has no queue: the first process that tries when it is free
// gets it.
//
// Fair locks only provide fairness. SQLite's lock keeps writers apart, so it is safe to skip a fair lock or to
// delete its file.
type fairLock struct {
	file *os.File

	mu           sync.Mutex
	waiting      bool      // waitForLock is running
	waitingSince time.Time // when it began to wait
	grant        chan bool // tells the caller of acquire whether it has the lock; nil if there is no caller
	closed       bool
}

// fairLockTimeout is how long a call waits for a fair lock. After that it goes on without the lock: the holder
// is probably a suspended process. Only tests change it.
// So a process that is stopped while it waits for the lock delays the others by this time, once.
var fairLockTimeout = time.Second

func openFairLock(path string) (*fairLock, error) {
	f, err := os.OpenFile(path, os.O_RDONLY, 0)
	if os.IsNotExist(err) {
		f, err = os.OpenFile(path, os.O_RDONLY|os.O_CREATE, 0o666)
	}
	if err != nil {
		return nil, err
	}
	return &fairLock{file: f}, nil
}

// acquireFairLocks acquires the locks one after the other and keeps only the last one. It skips a lock for which it
// has waited too long. The caller must call release after its transaction.
//
// Renewals take only the lock -next. All other calls first take -queue, and keep it until they have -next. So of all
// processes, at most one call that is not a renewal waits for -next at a time, and a renewal has few calls ahead of
// it, however many processes there are. (The exact number depends on the operating system: it may give a free lock to
// a process that has just arrived, and not to the one that it has woken.)
func acquireFairLocks(ctx context.Context, s *Store, locks []*fairLock) (release func(), err error) {
	var held *fairLock
	release = func() {
		if held != nil {
			held.release()
		}
	}
	for _, l := range locks {
		acquired := l.acquire(ctx, s.lifetime)
		release()
		held = nil
		if acquired {
			held = l
		}
		if err := s.interrupted(ctx); err != nil {
			release()
			return nil, fmt.Errorf("not done, because other processes were waiting for the file before: %w", err)
		}
	}
	return release, nil
}

// acquire reports whether the caller has the lock. It gives up after fairLockTimeout. Only one goroutine at a time may
// call it.
func (l *fairLock) acquire(ctx, lifetime context.Context) bool {
	l.mu.Lock()
	if !l.waiting {
		if tryLock(l.file) {
			l.mu.Unlock()
			return true
		}
		l.waiting, l.waitingSince = true, time.Now()
		go l.waitForLock()
	}
	grant := make(chan bool, 1)
	l.grant = grant
	timeout := time.Until(l.waitingSince.Add(fairLockTimeout))
	l.mu.Unlock()

	if deadline, ok := ctx.Deadline(); ok {
		timeout = min(timeout, time.Until(deadline)/2) // leaves time for the transaction, without the lock
	}
	timer := time.NewTimer(timeout)
	defer timer.Stop()
	select {
	case acquired := <-grant:
		return acquired
	case <-timer.C:
	case <-ctx.Done():
	case <-lifetime.Done():
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.grant = nil
	select {
	case acquired := <-grant: // granted after the timeout, before l.mu was locked
		return acquired
	default:
		return false
	}
}

// waitForLock waits for the lock on a goroutine of its own, because a call of flock cannot be cancelled. So it goes on
// after acquire has given up, and keeps the place in the queue for the next call of acquire. If there is no such call
// when the lock is granted, waitForLock releases the lock.
func (l *fairLock) waitForLock() {
	err := lock(l.file)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.waiting = false
	switch {
	case l.closed:
		l.file.Close() // also releases the lock
	case l.grant != nil:
		l.grant <- err == nil
		l.grant = nil
	case err == nil:
		unlock(l.file)
	}
}

func (l *fairLock) release() { unlock(l.file) }

// close closes the file. If a goroutine still waits for the lock, the file is closed once the lock is granted.
func (l *fairLock) close() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.closed = true
	if l.waiting {
		return nil
	}
	return l.file.Close()
}
