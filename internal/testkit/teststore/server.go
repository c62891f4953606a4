package teststore

import (
	"context"
	"net"
	"sync"
	"syscall"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/memory"
)

// Server is a store in memory that can stop, and start with earlier data. It then reports a loss
// with each grant and renewal, and withholds leases. It is safe for concurrent use.
type Server struct {
	// Memory has the data. Its calls succeed even while the server is down, and report no loss.
	Memory *memory.Store

	mu            sync.RWMutex // calls hold it for reading
	model         *memory.Model
	isDown        bool
	lostAt        time.Time
	withheldUntil time.Time
	broken        chan struct{} // is closed by Stop

	changing    sync.Mutex      // orders the calls of change
	epoch       context.Context // ends when change needs the watches to let go of mu
	cancelEpoch context.CancelFunc
}

// NewServer returns a server that runs, and knows of no loss.
func NewServer(clock actor.Clock) *Server {
	s := &Server{model: NoData(), broken: make(chan struct{})}
	s.Memory = memory.New(memory.WithClock(clock), memory.WithModel(s.model))
	s.epoch, s.cancelEpoch = context.WithCancel(context.Background())
	return s
}

// NoData returns the data of a server that has lost everything.
func NoData() *memory.Model {
	wall := func(actor.Instant) uint64 { return uint64(time.Now().UnixMicro()) }
	return memory.NewModel(memory.Config{Wall: wall})
}

// change runs f while no call is under way.
func (s *Server) change(f func()) {
	s.changing.Lock()
	defer s.changing.Unlock()
	s.cancelEpoch()
	s.mu.Lock()
	defer s.mu.Unlock()
	f()
	s.epoch, s.cancelEpoch = context.WithCancel(context.Background())
}

// Backup returns a copy of the data.
func (s *Server) Backup() (data *memory.Model) {
	s.change(func() { data = s.model.Clone() })
	return data
}

// Stop breaks all connections, and refuses calls until Start.
func (s *Server) Stop() {
	s.change(func() {
		close(s.broken)
		s.isDown, s.broken = true, make(chan struct{})
	})
}

// Start reports a loss at this time, and grants no lease for the duration withheld. It replaces the
// data, unless data is nil.
func (s *Server) Start(data *memory.Model, withheld time.Duration) {
	s.change(func() {
		if data != nil {
			*s.model = *data.Clone()
		}
		s.isDown, s.lostAt, s.withheldUntil = false, time.Now(), time.Now().Add(withheld)
	})
}

// Connect returns the store for one client. Its calls pass through hook, unless that is nil.
func (s *Server) Connect(hook CallHook) backend.Store {
	if hook == nil {
		return connection{Driver: Intercept(s.Memory, s.serve), server: s}
	}
	return connection{server: s, Driver: Intercept(s.Memory, func(ctx context.Context, call *Call, do func(context.Context) error) error {
		return hook(ctx, call, func(ctx context.Context) error { return s.serve(ctx, call, do) })
	})}
}

func (s *Server) serve(ctx context.Context, call *Call, do func(context.Context) error) error {
	for {
		isInterrupted, err := s.serveInEpoch(ctx, call, do)
		if !isInterrupted {
			return err
		}
	}
}

func (s *Server) serveInEpoch(ctx context.Context, call *Call, do func(context.Context) error) (bool, error) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if s.isDown {
		return false, &net.OpError{Op: "dial", Net: "tcp", Err: syscall.ECONNREFUSED}
	}
	if call.Method != "Watch" {
		return false, do(ctx)
	}
	watching, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(s.epoch, cancel)()
	err := do(watching)
	return ctx.Err() == nil, err
}

// state returns the time since the loss or zero, and for how long no lease is granted.
func (s *Server) state() (sinceLoss, withheld time.Duration) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if s.lostAt.IsZero() || s.isDown {
		return 0, 0
	}
	return max(time.Since(s.lostAt), 1), max(time.Until(s.withheldUntil), 0)
}

// ConnectAsNew returns the store for a client that is told of no loss, like one that starts at an
// empty Redis. For all that it knows, the server withholds leases because it is new.
func (s *Server) ConnectAsNew() backend.Store {
	return connection{Driver: Intercept(s.Memory, s.serve), server: s, hidesLoss: true}
}

type connection struct {
	*Driver
	server    *Server
	hidesLoss bool
}

func (c connection) Behavior() actor.Behavior { return backend.ServeExtended(c) }

func (c connection) Open(ctx context.Context, lease time.Duration, label string) (backend.Grant, error) {
	grant, err := c.Driver.Open(ctx, lease, label)
	if !c.hidesLoss {
		grant.SinceLoss, _ = c.server.state()
	}
	return grant, err
}

func (c connection) Renew(ctx context.Context, session string, known uint64, full bool) (backend.Renewal, error) {
	renewal, err := c.Driver.Renew(ctx, session, known, full)
	if ago, _ := c.server.state(); ago > 0 && err == nil && !c.hidesLoss {
		backend.Warn(ctx, backend.StoreWarning{Cause: "data", Text: "the server has restarted", SinceLoss: ago})
	}
	return renewal, err
}

func (c connection) Acquire(
	ctx context.Context, session string, names []string, mode backend.Mode,
) ([]backend.Outcome, error) {
	_, withheld := c.server.state()
	if withheld == 0 {
		return c.Driver.Acquire(ctx, session, names, mode)
	}
	holders, err := c.Inspect(ctx, names)
	outcomes := make([]backend.Outcome, len(holders))
	for i, h := range holders {
		outcomes[i] = backend.Outcome{Name: names[i], Holder: h, Withheld: withheld}
	}
	return outcomes, err
}

func (c connection) Exchange(
	ctx context.Context, session string, release []backend.Lease, names []string, mode backend.Mode,
) ([]backend.Outcome, error) {
	if _, withheld := c.server.state(); withheld == 0 {
		return c.Driver.Exchange(ctx, session, release, names, mode)
	}
	if err := c.Release(ctx, session, release); err != nil {
		return nil, err
	}
	return c.Acquire(ctx, session, names, mode)
}

func (c connection) AwaitBrokenConnection(ctx context.Context) error {
	c.server.mu.RLock()
	broken := c.server.broken
	c.server.mu.RUnlock()
	select {
	case <-broken:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
