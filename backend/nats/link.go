package nats

import (
	"context"
	"errors"
	"fmt"
	"net"
	neturl "net/url"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/backoff"
	"github.com/simba-go/simba/backend/internal/lifetime"
	"github.com/simba-go/simba/internal/startup/passwordfile"
)

// answerTimeout is how long a server has for a handshake, a ping, or the first attempt of a request.
const answerTimeout = 2 * time.Second

// maxTimeouts is how many attempts may time out. Each has answerTimeout more than the last one.
const maxTimeouts = 4

// connect connects to one of the servers of a URL, and returns the options in it.
func connect(ctx context.Context, url string) (*nats.Conn, Options, error) {
	servers, settings, options, err := parseURL(url)
	if err != nil {
		return nil, options, fmt.Errorf("simba: nats: %w: %w", ErrURL, err)
	}
	if file := passwordfile.FromContext(ctx); file != nil {
		servers, settings = usePasswordFile(file, servers, settings)
	}
	settings = append(settings, nats.Name("simba"), nats.MaxReconnects(-1),
		nats.ReconnectWait(250*time.Millisecond), nats.ReconnectJitter(250*time.Millisecond, 500*time.Millisecond),
		nats.PingInterval(time.Second),                                    // the library leaves a server that has missed two pings
		nats.IgnoreAuthErrorAbort(),                                       // by default, the second refusal closes the connection forever
		nats.ReconnectBufSize(-1),                                         // no request is sent long after its caller has given up
		nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {})) // calls return the errors, so the library need not print them
	for attempt := 1; ; attempt++ {
		conn, err := dial(ctx, servers, append(settings, nats.Timeout(time.Duration(attempt)*answerTimeout)))
		if err == nil {
			return conn, options, nil
		}
		if isRefusal(err) {
			err = fmt.Errorf("%w: %w", errDenied, err)
		}
		if e, ok := errors.AsType[net.Error](err); !ok || !e.Timeout() || ctx.Err() != nil || attempt == maxTimeouts {
			return nil, options, fmt.Errorf("simba: nats: connecting to %s: %w", userInfo.ReplaceAllString(servers, "//"), err)
		}
	}
}

// userInfo matches the credentials in the result of parseServers.
var userInfo = regexp.MustCompile(`//[^,]*@`)

// usePasswordFile replaces the credentials in servers with a setting that reads the file for each
// connection. The library has one such setting, so servers with different users keep theirs.
func usePasswordFile(file *passwordfile.File, servers string, settings []nats.Option) (string, []nats.Option) {
	first, _, _ := strings.Cut(servers, ",")
	u, err := neturl.Parse(first)
	if err != nil || len(slices.Compact(userInfo.FindAllString(servers, -1))) != 1 {
		return servers, settings
	}
	login := nats.TokenHandler(file.Password)
	if _, hasPassword := u.User.Password(); hasPassword {
		login = nats.UserInfoHandler(func() (string, string) { return u.User.Username(), file.Password() })
	}
	return userInfo.ReplaceAllString(servers, "//"), append(settings, login)
}

// dial is [nats.Connect] with a context. A connection that succeeds too late is closed.
func dial(ctx context.Context, servers string, settings []nats.Option) (*nats.Conn, error) {
	type result struct {
		conn *nats.Conn
		err  error
	}
	done := make(chan result)
	go func() {
		conn, err := nats.Connect(servers, settings...)
		select {
		case done <- result{conn, err}:
		case <-ctx.Done():
			if err == nil {
				conn.Close()
			}
		}
	}()
	select {
	case r := <-done:
		return r.conn, r.err
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

var errDenied = backend.NewError(backend.ErrPermission, "the server refuses the credentials or a subject (see docs/backends/nats.md)")

// isRefusal reports whether err says that the server has refused the credentials.
func isRefusal(err error) bool {
	return errors.Is(err, nats.ErrAuthorization) || errors.Is(err, nats.ErrAuthExpired) ||
		errors.Is(err, nats.ErrAuthRevoked) || errors.Is(err, nats.ErrAccountAuthExpired)
}

// link sends the requests of a bucket over a connection, which may belong to the caller of New.
type link struct {
	conn    *nats.Conn
	name    string // of the bucket
	life    *lifetime.Lifetime
	probing atomic.Bool
	opened  atomic.Pointer[time.Time] // when the bucket was last found or created; nil before that
}

func newLink(conn *nats.Conn, name string) *link {
	return &link{conn: conn, name: name, life: lifetime.New()}
}

// close ends the goroutines of the link, and leaves the connection open.
func (l *link) close() {
	l.life.End()
	l.life.Wait()
}

// markOpened records that the bucket exists now.
func (l *link) markOpened() { l.opened.Store(new(time.Now())) }

// isSpreading reports whether the bucket may be so new that some servers of a cluster deny it.
func (l *link) isSpreading() bool {
	opened := l.opened.Load()
	return opened != nil && time.Since(*opened) < answerTimeout
}

// callTimeout limits a call whose context has no deadline.
const callTimeout = 20 * time.Second

// call repeats a request until it is answered. NATS drops a request without notice if a connection
// breaks, if the bucket changes its leader, or if the user may not use the subject.
func call[T any](ctx context.Context, l *link, request func(context.Context) (T, error)) (T, error) {
	if _, ok := ctx.Deadline(); !ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, callTimeout)
		defer cancel()
	}
	for timeouts, retries := 0, 0; ; retries = backoff.Wait(ctx, retries) {
		before := l.conn.LastError()
		attempt, cancel := context.WithTimeout(ctx, time.Duration(timeouts+1)*answerTimeout)
		answer, err := request(attempt)
		cancel()
		switch {
		case errors.Is(err, context.DeadlineExceeded), errors.Is(err, nats.ErrTimeout):
			timeouts++
			l.probe()
		case errors.Is(err, nats.ErrConnectionClosed):
			return answer, fmt.Errorf("%w; a connection for New needs the options MaxReconnects(-1) and IgnoreAuthErrorAbort()", err)
		case errors.Is(err, errNoLeader), errors.Is(err, nats.ErrReconnectBufExceeded), errors.Is(err, nats.ErrDisconnected):
		case errors.Is(err, jetstream.ErrStreamNotFound) && l.isSpreading():
		default:
			return answer, markRestart(err)
		}
		if denial := l.denial(before); denial != nil {
			return answer, denial
		}
		if ctx.Err() != nil && !l.conn.IsConnected() {
			err = fmt.Errorf("no connection to a server: %w", errors.Join(ctx.Err(), l.conn.LastError()))
			return answer, markRestart(err)
		}
		if ctx.Err() != nil || timeouts == maxTimeouts {
			return answer, markRestart(err)
		}
	}
}

// denial returns an error if the server refuses the credentials, or has refused a subject of the
// bucket since the last error of the connection was before.
func (l *link) denial(before error) error {
	last := l.conn.LastError()
	violation := errors.Is(last, nats.ErrPermissionViolation) && !errors.Is(last, before) &&
		(strings.Contains(last.Error(), l.name) || strings.Contains(last.Error(), nats.InboxPrefix))
	if violation || isRefusal(last) && !l.conn.IsConnected() {
		return fmt.Errorf("%w: %w", errDenied, last)
	}
	return nil
}

// probe pings the server in the background, and reconnects if it is silent. With the defaults of
// the library, a connection would stay with such a server for six minutes. This also applies to a
// connection that the user has passed to New. One from Open leaves such a server after about 3 s.
func (l *link) probe() {
	if l.probing.Swap(true) {
		return
	}
	l.life.Go(func(ctx context.Context) {
		defer l.probing.Store(false)
		ctx, cancel := context.WithTimeout(ctx, answerTimeout)
		defer cancel()
		reconnects := l.conn.Stats().Reconnects
		silent := l.conn.IsConnected() && errors.Is(l.conn.FlushWithContext(ctx), context.DeadlineExceeded)
		if silent && l.conn.Opts.AllowReconnect && l.conn.IsConnected() && l.conn.Stats().Reconnects == reconnects {
			_ = l.conn.ForceReconnect() // fails only if the connection is closed
		}
	})
}
