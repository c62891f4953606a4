package zookeeper

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/go-zookeeper/zk"
)

// reader is a client that only reads, and sets watches. It ends with its first connection, and with it all watches, so that a
// caller knows when it can have missed events. (The library would set the watches again on the next connection, but could miss
// changes.)
type reader struct {
	store  *Store
	client *client

	mu      sync.Mutex
	watches map[string]*pathWatch // paths that are watched
}

// pathWatch is the state of the watch of one path.
type pathWatch struct {
	done chan struct{} // closed when the request to set the watch has ended
	set  bool          // the server has the watch
}

// readerTimeout is the session timeout of a reader, which holds no leases.
const readerTimeout = 10 * time.Second

// reader returns the shared reader, with a connection.
func (s *Store) reader(ctx context.Context) (*reader, error) {
	r, err := s.sharedReader()
	if err != nil {
		return nil, err
	}
	if _, err := r.client.waitConn(ctx); !errors.Is(err, errLost) {
		return r, err
	}
	if r, err = s.sharedReader(); err != nil { // replaces the reader that has ended
		return nil, err
	}
	_, err = r.client.waitConn(ctx)
	return r, err
}

// sharedReader returns the shared reader. It creates a new one if there is none, or if it has ended.
func (s *Store) sharedReader() (*reader, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.lifetime.Ended() {
		return nil, ErrClosed
	}
	if s.currentReader != nil {
		if s.currentReader.client.endReason() == nil {
			return s.currentReader, nil
		}
		old := s.currentReader.client
		s.lifetime.Go(func(context.Context) { old.close(ErrClosed) })
		s.currentReader = nil
	}
	r := &reader{store: s, watches: make(map[string]*pathWatch)}
	var err error
	if r.client, err = s.newClient(readerTimeout, true, r.event); err != nil {
		return nil, err
	}
	s.currentReader = r
	return r, nil
}

// event forwards an event of the library to the running watches.
func (r *reader) event(e zk.Event) {
	if e.Path == "" {
		return
	}
	r.mu.Lock()
	delete(r.watches, e.Path)
	r.mu.Unlock()
	r.store.publishPath(e.Path)
}

// watchChildren returns the children of a node, and whether the node exists. Afterwards there is an event when the children
// change or the node is deleted. If the node does not exist and awaitCreation is true, there is an event when the node is
// created. Each path has at most one watch, because the servers cannot remove watches.
func (r *reader) watchChildren(ctx context.Context, path string, awaitCreation bool) (children []string, found bool, err error) {
	for {
		mine, w := r.claimWatch(path)
		if mine {
			children, found, err = r.setWatch(ctx, path, awaitCreation)
			r.finishWatch(path, w, err == nil && (found || awaitCreation))
			return children, found, err
		}
		select {
		case <-w.done:
		case <-ctx.Done():
			return nil, false, context.Cause(ctx)
		}
		if w.set {
			return r.readChildren(ctx, path)
		}
	}
}

// claimWatch returns the state of the watch of a path. If mine is true, the caller must set the watch, and then call finishWatch. If
// it is false, another caller sets the watch or has set it.
func (r *reader) claimWatch(path string) (mine bool, w *pathWatch) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if w := r.watches[path]; w != nil {
		return false, w
	}
	w = &pathWatch{done: make(chan struct{})}
	r.watches[path] = w
	return true, w
}

// finishWatch records whether the watch was set, and wakes the callers that wait for it.
func (r *reader) finishWatch(path string, w *pathWatch, set bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	w.set = set
	if !set && r.watches[path] == w {
		delete(r.watches, path)
	}
	close(w.done)
}

// setWatch does what watchChildren does, but always sets a new watch.
func (r *reader) setWatch(ctx context.Context, path string, awaitCreation bool) (children []string, found bool, err error) {
	for {
		children, err = do(ctx, r.client, func(c *zk.Conn) ([]string, error) {
			children, _, _, err := c.ChildrenW(path)
			return children, err
		})
		if err == nil {
			return children, true, nil
		}
		if !errors.Is(err, zk.ErrNoNode) {
			return nil, false, err
		}
		if !awaitCreation {
			return nil, false, nil
		}
		found, err = do(ctx, r.client, func(c *zk.Conn) (bool, error) {
			found, _, _, err := c.ExistsW(path)
			return found, err
		})
		if err != nil || !found {
			return nil, false, err
		}
	}
}

// readChildren returns the children of a node without a watch.
func (r *reader) readChildren(ctx context.Context, path string) (children []string, found bool, err error) {
	children, err = do(ctx, r.client, func(c *zk.Conn) ([]string, error) {
		children, _, err := c.Children(path)
		return children, err
	})
	if errors.Is(err, zk.ErrNoNode) {
		return nil, false, nil
	}
	return children, err == nil, err
}
