package zookeeper

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"sync"
	"time"
)

// serverDelays records how long each server has kept the connections of a store waiting: the duration of its last handshake, and
// all waits without an answer since then.
//
// The connections share it, because an attempt to open a session has time for only a few handshakes. If each began anew, it would
// return to a silent server, and never give a slow one enough time.
type serverDelays struct {
	mu     sync.Mutex
	delays map[string]time.Duration
}

func newServerDelays() *serverDelays { return &serverDelays{delays: make(map[string]time.Duration)} }

// answered records a complete handshake.
func (s *serverDelays) answered(server string, took time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.delays[server] = took
}

// silent records that a connection has stopped waiting for a server.
func (s *serverDelays) silent(server string, waited time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.delays[server] += waited
}

func (s *serverDelays) of(server string) time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.delays[server]
}

// quickestFirst returns the servers in the order in which to try them. Those with similar delays are in random order, which spreads
// the sessions.
func (s *serverDelays) quickestFirst(servers []string) []string {
	servers = slices.Clone(servers)
	rand.Shuffle(len(servers), func(i, j int) { servers[i], servers[j] = servers[j], servers[i] })
	s.mu.Lock()
	defer s.mu.Unlock()
	slices.SortStableFunc(servers, func(a, b string) int {
		return cmp.Compare(s.delays[a]/minHandshakeTimeout, s.delays[b]/minHandshakeTimeout)
	})
	return servers
}
