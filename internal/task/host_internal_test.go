package task

import (
	"context"
	"errors"
	"runtime"
	"sync"
	"testing"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/election"
	"github.com/simba-go/simba/internal/testkit/testclock"
	"github.com/simba-go/simba/term"
)

// replyChannel receives the answers of a host.
type replyChannel chan any

func (a replyChannel) Tell(msg actor.Message) { a <- msg }
func (a replyChannel) String() string         { return "replyChannel" }

// TestHostForgetsFinishedCode: however callbacks, tasks and executors end, the host keeps no reference
// to the term, and the tracker keeps no goroutine.
func TestHostForgetsFinishedCode(t *testing.T) {
	returns, panics, exits := func() {}, func() { panic("a panic") }, runtime.Goexit
	executors := map[string]Executor{
		"goroutine": Go,
		"inline":    Inline,
		"refuses":   func(func()) error { return errors.New("the pool is full") },
		"panics":    func(func()) error { panic("the pool is broken") },
		"exits":     func(func()) error { runtime.Goexit(); return nil },
	}
	for kind, executor := range executors {
		for how, end := range map[string]func(){"returns": returns, "panics": panics, "exits": exits} {
			t.Run(kind+"/"+how, func(t *testing.T) {
				var running sync.WaitGroup
				replies := make(replyChannel, 10)
				h := NewHost(HostConfig{
					Name: "billing", Executor: executor, Callers: NewCallerTracker(), Running: &running,
					Listener: Listener{
						OnElected: func(context.Context, *term.Term) { end() },
						OnRevoked: func(context.Context, *term.Term, term.Reason) { end() },
					},
					Task: func(context.Context, *term.Term) error { end(); return nil },
				})
				clock := testclock.New(t)
				tm := term.New("billing", "s", 1, term.NewDeadline(clock, actor.MaxInstant))
				h.Tell(election.RunElected{ReplyTo: replies, Term: tm})
				<-replies
				h.Tell(election.StartTask{ReplyTo: replies, Term: tm})
				<-replies
				h.Tell(election.RunRevoked{ReplyTo: replies, Term: tm, Reason: term.Stopped})
				<-replies
				running.Wait()
				if n := len(h.Callers.userCode) + len(h.Callers.loops); n > 0 {
					t.Errorf("the tracker still has %d goroutines", n)
				}
				if h.term != nil || h.ctx != nil || h.cancel != nil {
					t.Error("the host still has the term")
				}
			})
		}
	}
}
