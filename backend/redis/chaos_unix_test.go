//go:build unix

package redis

import (
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/drivertest"
	"github.com/simba-go/simba/internal/testkit/proxy"
	"github.com/simba-go/simba/internal/testkit/servers"
	"github.com/simba-go/simba/internal/testkit/testseed"
)

// Clients compete for one lease while the test cuts and stalls their connections, drops answers, flushes the scripts, pauses the
// server, and restarts it without its data, in a random order.
func TestChaos(t *testing.T) {
	server, ns := startServer(t), newNamespace()
	var proxies []*proxy.Proxy
	random := testseed.New(t.Name())
	drivertest.Contend(t, func(int) backend.Driver {
		s, p := openBehindProxy(t, server, ns)
		proxies = append(proxies, p)
		return s
	}, func() {
		for _, fault := range random.Perm(7) {
			injectFault(t, random, fault, server, proxies[random.IntN(len(proxies))])
		}
	})
}

// injectFault causes one of seven faults. Those that last do so for up to two lease durations.
func injectFault(t *testing.T, random testseed.Rand, fault int, server *servers.Server, p *proxy.Proxy) {
	defer p.Pass()
	duration := random.Duration(2 * drivertest.ContendLease)
	switch fault {
	case 0:
		p.Cut()
		duration /= 4
	case 1:
		p.Stall()
	case 2:
		p.DropAnswers(random.IntN(100))
	case 3:
		p.CutAnswers(random.IntN(100))
	case 4:
		if err := rawClient(t, server).ScriptFlush(t.Context()).Err(); err != nil {
			t.Error(err)
		}
		duration /= 4
	case 5:
		if err := server.Pause(); err != nil {
			t.Error(err)
		}
		defer server.Resume()
	case 6:
		restart(t, server)
		duration /= 4
	}
	time.Sleep(duration)
}

// While the server process is stopped, calls return at their deadlines. When the server continues, it executes them, by a clock
// that has continued to run.
func TestPausedServer(t *testing.T) {
	server := startServer(t)
	s := openGranting(t, server, newNamespace())
	const lease = time.Second
	long, short := s.OpenSession(waitLimit), s.OpenSession(lease)
	token := s.MustAcquire(short, "mine")
	s.MustAcquire(long, "long")
	if err := server.Pause(); err != nil {
		t.Fatal(err)
	}
	began := time.Now()
	var calls sync.WaitGroup
	for name, call := range operations(s, short, token) {
		calls.Go(func() {
			const timeout = 200 * time.Millisecond
			called := time.Now()
			err := call(timeoutContext(t, timeout))
			if took := time.Since(called); err == nil || errors.Is(err, backend.ErrExpired) || took > timeout+waitLimit/10 {
				t.Errorf("%s returned %v after %v", name, err, took)
			}
		})
	}
	calls.Wait()
	time.Sleep(time.Until(began.Add(lease + 50*time.Millisecond))) // until the session has expired
	if err := server.Resume(); err != nil {
		t.Fatal(err)
	}
	s.WantExpired(short)
	if h := s.Holder("mine"); h.Held {
		t.Errorf("the lease of an expired session is held by %+v", h)
	}
	if again := s.MustAcquire(long, "mine"); again <= token {
		t.Errorf("R19: token %d came after %d", again, token)
	}
	if h := s.Holder("new"); h.Held {
		t.Errorf("an expired session has acquired a name: %+v", h)
	}
}
