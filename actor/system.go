//deterministic:ignore it is the production runtime

package actor

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
)

// System runs actors on goroutines. Use [NewSystem] to make one. All methods are safe for
// concurrent use.
type System struct {
	clock        Clock
	scheduler    Scheduler // the clock, if it is one
	random       func(n int64) int64
	onDeadLetter func(to Ref, msg Message)
	onError      func(err error)
	urgent       func(Message) bool // nil if no message is urgent

	dead          atomic.Uint64
	working       atomic.Int64 // running calls of Context.Go
	replyChannels replyChannels

	mu      sync.Mutex
	live    map[*process]struct{}
	workers int        // all goroutines of the system
	idle    []chan job // of the workers that wait for a job
	closed  bool
	drained chan struct{} // closed when the system is closed and nothing runs any more
}

// Option configures a [System].
type Option func(*System)

// WithClock sets the clock that actors read, [SystemClock] by default. See also [Scheduler].
// A clock that has only the method Random of that interface still draws the actors' random numbers.
func WithClock(c Clock) Option { return func(s *System) { s.clock = c } }

// WithDeadLetters sets a function that is called for each message to an actor that has ended. The
// call is made on the sender's goroutine, or on the actor's for messages that were in its mailbox.
// So f must be safe for concurrent use, and must not block or panic.
func WithDeadLetters(f func(to Ref, msg Message)) Option {
	return func(s *System) { s.onDeadLetter = f }
}

// WithErrors sets a function that is called for each panic that has ended an actor, with a
// [*PanicError], and for each error that a behaviour passes to [Context.Report]. The call is made
// on the actor's goroutine. So f must be safe for concurrent use, and must not block or panic.
//
// Without this option, panics go to [slog.Default], and other errors are discarded.
func WithErrors(f func(err error)) Option { return func(s *System) { s.onError = f } }

// logPanic logs err with its stack, if it is a panic.
func logPanic(err error) {
	if p, ok := errors.AsType[*PanicError](err); ok {
		slog.Error(p.Error(), "stack", string(p.Stack))
	}
}

// NewSystem returns a system without actors.
func NewSystem(options ...Option) *System {
	s := &System{
		clock:        SystemClock{},
		onDeadLetter: func(Ref, Message) {},
		onError:      logPanic,
		live:         make(map[*process]struct{}),
		drained:      make(chan struct{}),
	}
	for _, o := range options {
		o(s)
	}
	s.scheduler, _ = s.clock.(Scheduler)
	s.random = rand.Int64N
	if seeded, ok := s.clock.(interface{ Random(n int64) int64 }); ok {
		s.random = seeded.Random
	}
	return s
}

// Clock returns the clock of the actors.
func (s *System) Clock() Clock { return s.clock }

// DeadLetters returns the number of messages so far that were sent to actors that had ended.
func (s *System) DeadLetters() uint64 { return s.dead.Load() }

// Spawn starts an actor. The name appears in errors and need not be unique. After Shutdown, Spawn
// starts no actor, and messages to the address that it returns are dead letters.
func (s *System) Spawn(name string, b Behavior) Ref { return s.spawn(name, b, nil, false) }

// SpawnResting is like Spawn, but the actor and its descendants have a goroutine only while they
// have messages. That saves the stacks of many idle actors, and makes it slower to wake one.
func (s *System) SpawnResting(name string, b Behavior) Ref { return s.spawn(name, b, nil, true) }

// SpawnWith starts an actor whose behaviour needs the actor's own address, for example to start others on its
// goroutine first; see [System.SpawnOn].
func (s *System) SpawnWith(name string, behavior func(self Ref) Behavior) Ref {
	p := s.newProcess(name, nil)
	p.behavior = behavior(p)
	s.start(p)
	return p
}

// SpawnOn starts an actor that runs on the goroutine of host, which must be an actor of this system. Otherwise
// it is like any other actor. It suits a behaviour that talks mostly to host: it costs little memory, and
// messages between the two do not switch goroutines. It ends at the latest when host ends.
func (s *System) SpawnOn(host Ref, name string, b Behavior) Ref {
	h := host.(*process)
	p := &process{mailbox: h.mailbox, system: s, name: name, behavior: b, host: h}
	p.Tell(Started{})
	return p
}

func (s *System) spawn(name string, b Behavior, parent Ref, rests bool) *process {
	p := s.newProcess(name, parent)
	p.behavior = b
	if rests {
		p.rests = true
		p.mailbox.wake = nil // it never waits for a message
	}
	s.start(p)
	return p
}

func (s *System) newProcess(name string, parent Ref) *process {
	return &process{runner: &runner{parent: parent}, mailbox: newMailbox(), system: s, name: name}
}

func (s *System) start(p *process) {
	p.Tell(Started{})
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		p.mailbox.close()
		return
	}
	s.live[p] = struct{}{}
	s.assign(job{actor: p})
}

// Stop ends an actor when it has handled the messages that are in its mailbox now. It does not wait
// for that. It has no effect if ref is not an actor of this system.
func (s *System) Stop(ref Ref) {
	if p, ok := ref.(*process); ok && p.system == s {
		p.Tell(stop{})
	}
}

// Shutdown stops all actors, as Stop does and in no particular order. It waits until they have
// ended, and the work that they started with [Context.Go] as well. If ctx is done first, Shutdown
// returns an error that names the actors that are still running, and that matches the cause of ctx.
// It may be called again to continue waiting. An actor must not call it, because it would wait for
// itself.
func (s *System) Shutdown(ctx context.Context) error {
	s.mu.Lock()
	if !s.closed {
		s.closed = true
		for _, next := range s.idle {
			close(next)
		}
		s.idle = nil
		s.checkDrained()
	}
	live := slices.Collect(maps.Keys(s.live))
	s.mu.Unlock()
	for _, p := range live {
		p.Tell(stop{})
	}

	select {
	case <-s.drained:
		return nil
	case <-ctx.Done():
		return s.shutdownError(context.Cause(ctx))
	}
}

// shutdownError returns the error of a Shutdown whose context was done first.
func (s *System) shutdownError(cause error) error {
	const maxNames = 3
	s.mu.Lock()
	defer s.mu.Unlock()
	var names []string
	for p := range s.live {
		names = append(names, p.name)
	}
	slices.Sort(names)
	if len(names) > maxNames {
		names = append(names[:maxNames], "...")
	}
	return fmt.Errorf("actor: shutdown: %d actors %v and the work of %d Go calls still running: %w",
		len(s.live), names, s.working.Load(), cause)
}

func (s *System) processDone(p *process) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.live, p)
	s.checkDrained()
}

// checkDrained closes drained if the system is closed and nothing runs any more. The caller holds
// the lock. In a closed system no actor starts, and only live actors can start work. So drained is
// closed once.
func (s *System) checkDrained() {
	if s.closed && len(s.live) == 0 && s.workers == 0 {
		close(s.drained)
	}
}

// deadLetter counts and reports msg, unless it is one of the runtime's own messages.
func (s *System) deadLetter(to *process, msg Message) {
	switch msg.(type) {
	case *timer, stop, Started:
		return
	}
	s.dead.Add(1)
	refuseRequest(to, msg)
	s.onDeadLetter(to, msg)
}
