package actor_test

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba/actor"
)

// logger is a behaviour that records its messages in a log that it shares with other actors.
type logger struct {
	name string
	log  *sharedLog
}

type sharedLog struct {
	mu    sync.Mutex
	lines []string
}

func (l *sharedLog) add(line string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lines = append(l.lines, line)
}

func (l *sharedLog) take() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	lines := l.lines
	l.lines = nil
	return lines
}

type (
	panicNow struct{}
	startAll struct{}
	stopNow  struct{}
)

func (r logger) Receive(ctx actor.Context, msg actor.Message) {
	switch m := msg.(type) {
	case actor.Started:
		r.log.add(r.name + " started")
	case actor.Stopping:
		r.log.add(r.name + " stopping")
	case string:
		r.log.add(r.name + " " + m)
	case panicNow:
		panic(errNow)
	case startAll:
		ctx.After(time.Second, "timer")
		ctx.After(time.Hour, "late timer")
		ctx.Go(func(context.Context) actor.Message { return "work" })
	case stopNow:
		ctx.Stop()
	case *actor.Request:
		ctx.Send(m.ReplyTo(), r.name)
	}
}

var errNow = errors.New("now")

// An actor on the goroutine of another one is started, gets its messages, timers and results, and ends by a stop, by a
// panic, or with its host.
func TestActorsOnOneGoroutine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log sharedLog
		var panics []error
		s := actor.NewSystem(actor.WithClock(actor.NewGoClock()), actor.WithErrors(func(err error) { panics = append(panics, err) }))
		host := s.Spawn("host", logger{"host", &log})
		synctest.Wait()
		goroutines := goroutinesInBubble(t)
		a := s.SpawnOn(host, "a", logger{"a", &log})
		b := s.SpawnOn(host, "b", logger{"b", &log})
		expect := func(want ...string) {
			t.Helper()
			synctest.Wait()
			if got := log.take(); !slices.Equal(got, want) {
				t.Errorf("got %q, want %q", got, want)
			}
		}
		a.Tell("1")
		host.Tell("2")
		b.Tell("3")
		expect("host started", "a started", "b started", "a 1", "host 2", "b 3")
		if n := goroutinesInBubble(t); n != goroutines {
			t.Errorf("two more actors have %d goroutines", n-goroutines)
		}
		a.Tell(startAll{})
		expect("a work")
		time.Sleep(time.Second)
		expect("a timer")
		if answer, err := actor.Ask(t.Context(), b, "who"); answer != "b" || err != nil {
			t.Errorf("the answer is %v, %v", answer, err)
		}
		a.Tell(panicNow{})
		host.Tell("4")
		expect("host 4")
		var p *actor.PanicError
		if len(panics) != 1 || !errors.As(panics[0], &p) || p.Where != "a" || !errors.Is(p, errNow) {
			t.Errorf("reported: %v", panics)
		}
		if _, err := actor.Ask(t.Context(), a, "who"); !errors.Is(err, actor.ErrStopped) {
			t.Errorf("asking an actor that has ended returned %v", err)
		}
		b.Tell(stopNow{})
		b.Tell("5")
		expect("b stopping")
		if n := s.DeadLetters(); n != 2 { // the request and 5
			t.Errorf("there are %d dead letters", n)
		}
		s.SpawnOn(host, "c", logger{"c", &log})
		d := s.SpawnOn(host, "d", logger{"d", &log})
		s.Stop(d)
		expect("c started", "d started", "d stopping")
		if err := s.Shutdown(t.Context()); err != nil {
			t.Error(err)
		}
		expect("host stopping", "c stopping")
		if _, err := actor.Ask(t.Context(), s.SpawnOn(host, "e", logger{"e", &log}), "who"); !errors.Is(err, actor.ErrStopped) {
			t.Errorf("asking an actor whose host has ended returned %v", err)
		}
		expect()
	})
}
