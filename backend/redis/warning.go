package redis

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/simba-go/simba/backend"
)

// memoryInterval is how often a store with sessions reads the server's settings again.
const memoryInterval = time.Minute

// serverWatch has what a store needs to warn its clients about the server.
type serverWatch struct {
	granted       atomic.Bool // a server has granted leases in this namespace
	hidesConfig   atomic.Bool // it has refused CONFIG GET, and may log each refusal
	refusedCounts atomic.Bool // it has refused to count calls, and a client was warned

	mu     sync.Mutex
	last   capacity
	readAt time.Time
}

// warnOfSettings tells the client of a session that was opened or renewed what endangers its work.
func (s *Store) warnOfSettings(ctx context.Context) {
	c := s.recentCapacity()
	if err := checkEviction(c.info); err != nil {
		backend.Warn(ctx, backend.StoreWarning{Cause: "configuration", Text: "Redis: " + err.Error()})
	}
	if text := c.warning(); text != "" {
		backend.Warn(ctx, backend.StoreWarning{Cause: "capacity", Text: text})
	}
}

// recentCapacity returns the last reading. If that is old, it reads the next in the background,
// so that no renewal waits for it.
func (s *Store) recentCapacity() capacity {
	w := &s.server
	w.mu.Lock()
	defer w.mu.Unlock()
	if time.Since(w.readAt) < memoryInterval {
		return w.last
	}
	w.readAt = time.Now()
	if done, err := s.track(); err == nil {
		go func() {
			defer done()
			ctx, cancel := context.WithTimeout(s.lifetime, memoryInterval)
			defer cancel()
			if info, err := s.info(ctx); err == nil {
				s.review(ctx, info)
			}
		}()
	}
	return w.last
}

// review completes the output of INFO, and records the reading.
func (s *Store) review(ctx context.Context, info string) {
	c := s.readCapacity(ctx, info)
	if infoField(info, "aof_enabled") == "1" {
		config := s.readSyncSettings(ctx)
		if config[preloadFile] != "" {
			s.recordPreload(ctx)
		} else {
			c.syncsEachWrite = config["appendfsync"] == "always" && config["no-appendfsync-on-rewrite"] != "yes"
		}
	}
	s.server.record(c)
}

func (w *serverWatch) record(c capacity) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.last, w.readAt = c, time.Now()
}

// expire makes the next reading due.
func (w *serverWatch) expire() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.readAt = time.Time{}
}
