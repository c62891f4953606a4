package redis

import (
	"context"
	"errors"
	"fmt"
	"net"
	"reflect"
	"strings"
	"sync"
	"testing"

	goredis "github.com/redis/go-redis/v9"
)

var errInjected = errors.New("injected fault")

// scripted is a hook that answers each command with a value or an error, so that none is sent.
type scripted func(ctx context.Context, args []any) any

func (f scripted) process(ctx context.Context, cmd goredis.Cmder) error {
	answer := f(ctx, cmd.Args())
	if err, failed := answer.(error); failed {
		cmd.SetErr(err)
		return err
	}
	reflect.ValueOf(cmd).MethodByName("SetVal").Call([]reflect.Value{reflect.ValueOf(answer)})
	return nil
}

func (scripted) DialHook(next goredis.DialHook) goredis.DialHook       { return next }
func (f scripted) ProcessHook(goredis.ProcessHook) goredis.ProcessHook { return f.process }

func (f scripted) ProcessPipelineHook(goredis.ProcessPipelineHook) goredis.ProcessPipelineHook {
	return func(ctx context.Context, cmds []goredis.Cmder) (err error) {
		for _, cmd := range cmds {
			err = errors.Join(err, f.process(ctx, cmd))
		}
		return err
	}
}

// connect is a connectFunc whose clients never use the network.
func (f scripted) connect(addr string, _ int) *goredis.Client {
	c := goredis.NewClient(&goredis.Options{Addr: addr, Protocol: 2, DisableIdentity: true, MaintNotificationsConfig: noMaintNotifications(),
		Dialer: func(context.Context, string, string) (net.Conn, error) { return nil, errInjected }})
	c.AddHook(f)
	return c
}

// open returns a store for the namespace n at the address a:1.
func (f scripted) open(t *testing.T) *Store {
	s := &Store{addr: "a:1", namespace: "n"}
	s.lifetime, s.cancel = context.WithCancel(context.Background())
	s.router = &router{lifetime: s.lifetime, connect: f.connect}
	s.router.switchTo(s.addr)
	s.server.record(capacity{})
	t.Cleanup(func() { s.Close() })
	return s
}

// isClosed reports whether a scripted client was closed.
func isClosed(c *goredis.Client) bool {
	return errors.Is(c.Subscribe(context.Background()).Ping(context.Background()), goredis.ErrClosed)
}

// transcript records events. It is safe for concurrent use.
type transcript struct {
	mu     sync.Mutex
	events []string
}

func (l *transcript) add(words ...any) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.events = append(l.events, strings.TrimSpace(fmt.Sprintln(words...)))
}

// take returns the events since the last call.
func (l *transcript) take() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	defer func() { l.events = nil }()
	return strings.Join(l.events, "; ")
}

// inTurn gives the answers in order, and then fails. It records each command, without its script.
func (l *transcript) inTurn(answers ...any) scripted {
	queue := make(chan any, len(answers))
	for _, answer := range answers {
		queue <- plain(answer)
	}
	return func(_ context.Context, args []any) any {
		var words []any
		for i, arg := range args {
			if i == 0 || i > 2 || !strings.HasPrefix(args[0].(string), "eval") {
				words = append(words, reflect.Indirect(reflect.ValueOf(arg)))
			}
		}
		l.add(words...)
		select {
		case answer := <-queue:
			return answer
		default:
			return errors.New("unexpected command")
		}
	}
}

// The parts of an answer, besides numbers and texts.
type (
	tuple  []any // has a fixed length
	list   []any
	unread struct{ value any }
)

// plain converts an answer to the types of go-redis.
func plain(v any) any {
	switch v := v.(type) {
	case int:
		return int64(v)
	case unread:
		return plain(v.value)
	case tuple:
		return plain(list(v))
	case list:
		elements := make([]any, len(v))
		for i := range v {
			elements[i] = plain(v[i])
		}
		return elements
	}
	return v
}

// expectText compares the printed form of a value.
func expectText(t *testing.T, what, got any, want string) {
	t.Helper()
	if text := fmt.Sprint(got); text != want {
		t.Errorf("%v:\n got %s\nwant %s", what, text, want)
	}
}
