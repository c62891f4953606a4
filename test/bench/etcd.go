package main

import (
	"bufio"
	"context"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"go.uber.org/zap"

	"github.com/simba-go/simba/backend/etcd"
	"github.com/simba-go/simba/internal/testkit/servers"
)

func startEtcd(c config) (*store, error) {
	program, err := servers.Build("../../backend/etcd/testserver", "testserver")
	if err != nil {
		return nil, err
	}
	server, err := atDistance(c.rtt)(servers.Etcd(program, "unsafe-no-fsync: "+c.disk("false", "true")))
	if err != nil {
		return nil, err
	}
	return &store{
		server:     server,
		prepare:    func(ctx context.Context) error { return migrateURL(ctx, server.URL) },
		libraries:  []library{simbaOn(etcd.Open), {"etcd's Mutex", true, true, openMutexes}},
		maxClients: 1001,
		calls:      func(ctx context.Context) (float64, error) { return etcdMessages(ctx, server) },
		stop:       server.Stop,
	}, nil
}

// etcdMessages returns how many messages the server has received from clients, which may send many in one stream.
func etcdMessages(ctx context.Context, server *servers.Server) (float64, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+server.Addr+"/metrics", nil)
	if err != nil {
		return 0, err
	}
	answer, err := http.DefaultClient.Do(request)
	if err != nil {
		return 0, err
	}
	defer answer.Body.Close()
	return sumOf(answer.Body, "grpc_server_msg_received_total{")
}

// sumOf adds up the metrics with a prefix, in the format of Prometheus.
func sumOf(metrics io.Reader, prefix string) (sum float64, err error) {
	lines := bufio.NewScanner(metrics)
	for lines.Scan() {
		if line := lines.Text(); strings.HasPrefix(line, prefix) {
			value, err := strconv.ParseFloat(line[strings.LastIndex(line, " ")+1:], 64)
			if err != nil {
				return 0, err
			}
			sum += value
		}
	}
	return sum, lines.Err()
}

// openMutexes opens a client of etcd. All locks of a session share one lease.
func openMutexes(_ context.Context, o options) (client, error) {
	c, err := clientv3.New(clientv3.Config{Endpoints: []string{o.addr}, DialTimeout: time.Minute, Logger: zap.NewNop()})
	if err != nil {
		return client{}, err
	}
	return openSessions(o.sessions, c.Close, func() (client, error) {
		session, err := concurrency.NewSession(c, concurrency.WithTTL(int(o.lease.Seconds())))
		if err != nil {
			return client{}, err
		}
		return client{
			lock: func(ctx context.Context, name string) (func(context.Context) error, error) {
				m := concurrency.NewMutex(session, "/mutex/"+name)
				return m.Unlock, m.Lock(ctx)
			},
			close: session.Close,
		}, nil
	})
}
