package redis

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"sync/atomic"
	"testing"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/drivertest"
	"github.com/simba-go/simba/internal/testkit/servers"
)

// preloadConn makes a server of any version report the setting preload-file of Redis 8.10.
type preloadConn struct {
	net.Conn
	file *atomic.Value
}

func (c preloadConn) Write(p []byte) (int, error) {
	const request = "*3\r\n$6\r\nconfig\r\n$3\r\nget\r\n$12\r\npreload-file\r\n"
	script := fmt.Sprintf("return {'preload-file', '%s'}", c.file.Load())
	eval := fmt.Appendf(nil, "*3\r\n$4\r\neval\r\n$%d\r\n%s\r\n$1\r\n0\r\n", len(script), script)
	_, err := c.Conn.Write(bytes.ReplaceAll(p, []byte(request), eval))
	return len(p), err
}

// preloading is a server that syncs each write, with a namespace that has granted a lease.
type preloading struct {
	*servers.Server
	namespace string
	file      atomic.Value // the value of preload-file
}

func newPreloading(t *testing.T) *preloading {
	p := &preloading{Server: startServer(t, syncsEachWrite...)}
	p.namespace = used(t, p.Server).namespace
	p.file.Store("")
	return p
}

func (p *preloading) open(t *testing.T) *store {
	client := goredis.NewClient(&goredis.Options{Addr: p.Addr, Dialer: func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, network, addr)
		if err != nil {
			return nil, err
		}
		return preloadConn{conn, &p.file}, nil
	}})
	defer client.Close()
	s, err := New(drivertest.Context(t), client, Options{Namespace: p.namespace})
	if err != nil {
		t.Fatal(err)
	}
	return wrapStore(t, s)
}

// restart starts the server with a value of preload-file. Redis makes that file its append-only
// file without a rewrite, so scripts see an ordinary restart.
func (p *preloading) restart(t *testing.T, file string) {
	p.Kill()
	p.file.Store(file)
	servers.Check(t, p.Start(t.Context()))
}

func (p *preloading) wantLoss(t *testing.T, want bool) {
	t.Helper()
	s := p.open(t)
	if grant, err := s.Open(s.Ctx, time.Hour, ""); err != nil || (grant.SinceLoss > 0) != want {
		t.Errorf("got %+v, %v", grant, err)
	}
}

func TestPreloadedBackupIsALoss(t *testing.T) {
	t.Parallel()
	const backup = "rdb:/backup.rdb"
	for name, test := range map[string]func(*testing.T, *preloading){
		"without the setting": func(t *testing.T, p *preloading) {
			p.restart(t, "")
			p.wantLoss(t, false)
		},
		"for a new client": func(t *testing.T, p *preloading) {
			p.restart(t, backup)
			p.wantLoss(t, true)
		},
		"after a client that does not see the setting": func(t *testing.T, p *preloading) {
			p.restart(t, backup)
			openStore(t, namespaceURL(p.Server, p.namespace)).OpenSession(time.Hour)
			p.wantLoss(t, true)
		},
		"after doctor and a restart without the setting": func(t *testing.T, p *preloading) {
			p.restart(t, backup)
			p.open(t).WantFinding("crash", backend.Warning)
			p.restart(t, "")
			p.wantLoss(t, true)
		},
		"for a running client": func(t *testing.T, p *preloading) {
			s := p.open(t)
			session := s.OpenSession(time.Hour)
			p.restart(t, backup)
			ctx, warnings := drivertest.WarnContext(t)
			drivertest.Eventually(t, "a renewal reports the loss", func() bool {
				s.Renew(ctx, session, 0, false) // the first one may find a broken connection
				return len(warnings) > 0 && (<-warnings).SinceLoss > 0
			})
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, newPreloading(t))
		})
	}
}
