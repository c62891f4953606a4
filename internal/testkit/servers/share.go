package servers

import (
	"sync"
	"testing"
)

// Shared is a server that the tests of a package share. It starts when the first test needs it.
type Shared struct {
	start  func(args ...string) (*Server, error)
	args   []string
	once   sync.Once
	server *Server
	err    error
}

// Share returns a Shared for start, which is Redis, Postgres, MariaDB or ZooKeeper, with its arguments.
func Share(start func(args ...string) (*Server, error), args ...string) *Shared {
	return &Shared{start: start, args: args}
}

// Get returns the server, for callers without a test.
func (s *Shared) Get() (*Server, error) {
	s.once.Do(func() { s.server, s.err = s.start(s.args...) })
	return s.server, s.err
}

// For returns the server. If it did not start, the test ends as in [Check].
func (s *Shared) For(tb testing.TB) *Server {
	tb.Helper()
	server, err := s.Get()
	Check(tb, err)
	return server
}

// Runner runs tests, as *testing.M does.
type Runner interface {
	// Run runs the tests and returns the exit code.
	Run() int
}

// StopAfter returns a Runner that stops the servers after the tests of m have run. It is for goleak.VerifyTestMain.
func StopAfter(m Runner, shared ...*Shared) Runner { return &stopAfter{m, shared} }

type stopAfter struct {
	Runner
	shared []*Shared
}

// Run runs the tests, and fails them if a server could not be stopped.
func (d *stopAfter) Run() int {
	code := d.Runner.Run()
	for _, s := range d.shared {
		if s.server == nil {
			continue
		}
		if err := s.server.Stop(); err != nil {
			println("servers:", err.Error())
			code = max(code, 1)
		}
	}
	return code
}
