package etcd

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/simba-go/simba/internal/startup/passwordfile"
)

const (
	// loginTimeout limits a login, which outlives the request that has started it.
	loginTimeout = 10 * time.Second
	// loginPause is the shortest time between two logins. Each costs a member a password hash and a
	// write to its disk.
	loginPause = time.Second
	// maxSilence is how long no request with a token must be answered before the token is replaced.
	// Logins after single timeouts would add to the load of a cluster that is only slow.
	maxSilence = 3 * time.Second
)

// login keeps the authentication token of a store. The library can do that too, but it logs in for
// each renewal, ignores the context of New, and sends the old token with a login, which a restored
// cluster never answers.
type login struct {
	store          *Store
	user, password string
	file           *passwordfile.File        // replaces password, unless it is nil
	token          atomic.Pointer[authToken] // nil before the first login

	mu   sync.Mutex
	last *loginAttempt
}

// authToken is the result of a login.
type authToken struct {
	text    string          // empty if the cluster has no authentication
	current context.Context // ends when the token is replaced
	replace context.CancelFunc

	created  time.Time
	answered atomic.Int64 // the time of the last answer, as a duration since created
}

// loginAttempt is one login. Its other fields are set before done is closed.
type loginAttempt struct {
	done  chan struct{}
	err   error
	ended time.Time
}

// loggingIn is the key of a context value that marks the request of a login.
type loggingIn struct{}

// GetRequestMetadata implements [credentials.PerRPCCredentials].
func (l *login) GetRequestMetadata(ctx context.Context, _ ...string) (map[string]string, error) {
	if token := l.token.Load(); token != nil && token.text != "" && ctx.Value(loggingIn{}) == nil {
		return map[string]string{rpctypes.TokenFieldNameGRPC: token.text}, nil
	}
	return nil, nil
}

// RequireTransportSecurity implements [credentials.PerRPCCredentials].
func (l *login) RequireTransportSecurity() bool { return false }

// do sends a request. If there is no token, or the cluster refuses it, do logs in and sends the
// request with the new one. A refused request had no effect.
func (l *login) do(ctx context.Context, request func() error) error {
	token := l.token.Load()
	if token != nil {
		err := request()
		if age := time.Since(token.created); err == nil {
			token.answered.Store(int64(age))
		} else if unanswered(err) && age-time.Duration(token.answered.Load()) >= maxSilence {
			// A token has the index of its login in the raft log, and a member waits for that
			// index. After a restore, the log begins again.
			l.refresh(token)
		}
		if !refusesToken(err) {
			return err
		}
	}
	attempt := l.refresh(token)
	select {
	case <-attempt.done:
	case <-ctx.Done():
		return ctx.Err()
	case <-l.store.life.Done():
		return ErrClosed
	}
	if attempt.err != nil {
		return attempt.err
	}
	return request()
}

func refusesToken(err error) bool {
	err = rpctypes.Error(err)
	return errors.Is(err, rpctypes.ErrInvalidAuthToken) || errors.Is(err, rpctypes.ErrAuthOldRevision) || errors.Is(err, rpctypes.ErrUserEmpty)
}

// refresh returns the login that replaces a token, and starts it if necessary. During loginPause
// after a login that has failed, it returns that one.
func (l *login) refresh(old *authToken) *loginAttempt {
	l.mu.Lock()
	defer l.mu.Unlock()
	var pause time.Duration
	if last := l.last; last != nil {
		pause = loginPause - time.Since(last.ended)
		if last.ended.IsZero() || l.token.Load() != old || last.err != nil && pause > 0 {
			return last
		}
	}
	attempt := &loginAttempt{done: make(chan struct{})}
	l.last = attempt
	l.store.life.Go(func(ctx context.Context) {
		defer close(attempt.done)
		select {
		case <-time.After(pause):
		case <-ctx.Done():
		}
		text, err := l.authenticate(ctx)
		l.mu.Lock()
		defer l.mu.Unlock()
		if attempt.err, attempt.ended = err, time.Now(); err != nil {
			return
		}
		token := &authToken{text: text, created: attempt.ended}
		token.current, token.replace = context.WithCancel(context.Background())
		if old := l.token.Swap(token); old != nil {
			old.replace()
		}
	})
	return attempt
}

func (l *login) authenticate(ctx context.Context) (token string, err error) {
	ctx, cancel := context.WithTimeout(context.WithValue(ctx, loggingIn{}, true), loginTimeout)
	defer cancel()
	password := l.password
	if l.file != nil {
		password = l.file.Password()
	}
	err = l.store.repeat(ctx, func() error {
		return l.store.send(ctx, func(ctx context.Context) error {
			answer, err := l.store.client.Authenticate(ctx, l.user, password)
			if err == nil {
				token = answer.Token
			}
			return err
		})
	})
	if errors.Is(err, rpctypes.ErrAuthNotEnabled) {
		return "", nil
	}
	return token, err
}
