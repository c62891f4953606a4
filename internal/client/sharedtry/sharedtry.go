// Package sharedtry lets concurrent calls of TryLock for one name share an attempt. Otherwise a second
// call would find the name in use by the first, and blame this client while the store is down, or
// while a different client holds the lock.
package sharedtry

import "sync"

// A Table has the attempts that are under way, by name. Its zero value is ready for concurrent use.
type Table struct {
	mu    sync.Mutex
	tries map[string]*Try // the value is nil until a further call waits, which most never see
}

// A Try is an attempt for which further calls wait.
type Try struct {
	done chan struct{}
	err  error
}

// Done is closed when the attempt has ended.
func (t *Try) Done() <-chan struct{} { return t.done }

// Err returns, after Done, the error for the calls that have waited. It is nil if they need a new attempt.
func (t *Try) Err() error { return t.err }

// Begin returns the attempt for name that is under way. If it returns nil, the caller makes the
// attempt, and then calls End.
func (t *Table) Begin(name string) *Try {
	t.mu.Lock()
	defer t.mu.Unlock()
	try, isUnderWay := t.tries[name]
	if isUnderWay && try == nil {
		try = &Try{done: make(chan struct{})}
	}
	if t.tries == nil {
		t.tries = make(map[string]*Try)
	}
	t.tries[name] = try
	return try
}

// End ends the attempt for name. If further calls wait, they get the error of result.
func (t *Table) End(name string, result func() error) {
	t.mu.Lock()
	try := t.tries[name]
	delete(t.tries, name)
	t.mu.Unlock()
	if try != nil {
		try.err = result()
		close(try.done)
	}
}
