package command

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/internal/redact"
)

// connectTimeout is how long a store may take to answer when simba starts. Waiting for a lease begins after that, and has
// no such limit.
const connectTimeout = 10 * time.Second

var errConnectTimeout = fmt.Errorf("timed out after %v", connectTimeout)

// connection is an open client and its store.
type connection struct {
	*simba.Client
	scheme     Scheme
	store      simba.Store
	closeStore func() error
}

// errPrivate is the error of commands that need a store that other processes can see.
var errPrivate = usagef("the store memory: exists in this process only; use sqlite:PATH")

// connectShared is like connect, but refuses a store that other processes cannot see.
func (a *app) connectShared(ctx context.Context) (*connection, error) {
	s, url, err := a.selectedStore()
	if err != nil {
		return nil, err
	}
	if s.private {
		return nil, errPrivate
	}
	return a.open(ctx, s, url)
}

// connectExisting is like connectShared, but does not create a store. It is for commands that only read.
func (a *app) connectExisting(ctx context.Context) (*connection, error) {
	s, url, err := a.selectedStore()
	if err != nil {
		return nil, err
	}
	if s.private {
		return nil, errPrivate
	}
	if s.openExisting != nil {
		s.open = s.openExisting
	}
	return a.open(ctx, s, url)
}

// connect opens the store that the user has chosen, and a client of it.
func (a *app) connect(ctx context.Context) (*connection, error) {
	s, url, err := a.selectedStore()
	if err != nil {
		return nil, err
	}
	return a.open(ctx, s, url)
}

// selectedStore returns the store that the user has chosen. It checks the other flags first, because opening a store may
// create a file or take time.
func (a *app) selectedStore() (s Scheme, url string, err error) {
	if err := simba.CheckOptions(a.global.options()...); err != nil {
		return Scheme{}, "", err
	}
	if url, err = a.global.storeURL(); err != nil {
		return Scheme{}, "", err
	}
	s, err = schemeOf(url)
	return s, url, err
}

func (a *app) open(ctx context.Context, s Scheme, url string) (*connection, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, connectTimeout, errConnectTimeout)
	defer cancel()
	store, closeStore, err := s.open(ctx, url)
	if err != nil {
		return nil, signalOr(ctx, toUnavailable(redact.Error(err, url)))
	}
	client, err := simba.Open(ctx, store, a.global.options()...)
	if err != nil {
		return nil, signalOr(ctx, redact.Error(errors.Join(err, closeStore()), url))
	}
	return &connection{Client: client, scheme: s, store: store, closeStore: closeStore}, nil
}

// toUnavailable gives an error of a store the exit code 69, unless it has one already.
func toUnavailable(err error) error {
	var exit *exitError
	if errors.As(err, &exit) {
		return err
	}
	return &exitError{exitUnavailable, err}
}

// disconnect hands over all leases and closes the session and the store. After a second signal it waits for at most three
// more seconds: leaving a group takes two.
func (c *connection) disconnect(s *signals) error {
	const lastWait = 3 * time.Second
	closed := make(chan error, 1)
	go func() { closed <- c.Client.Close(context.Background()) }()
	select {
	case err := <-closed:
		return errors.Join(err, c.closeStore())
	case <-s.killRequested.Done():
	}
	ctx, cancel := context.WithTimeoutCause(context.Background(), lastWait, context.Cause(s.killRequested))
	defer cancel()
	return errors.Join(c.Client.Close(ctx), c.closeStore())
}
