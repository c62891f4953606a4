package main

import (
	"context"
	"errors"
	"io"
	"log"
	"os"
	"strconv"
	"strings"

	"github.com/go-zookeeper/zk"

	"github.com/simba-go/simba/backend/zookeeper"
	"github.com/simba-go/simba/internal/testkit/servers"
)

func startZooKeeper(c config) (*store, error) {
	// This is the vendor's default, instead of the small heap for tests.
	os.Setenv("_JAVA_OPTIONS", "-Xmx1000m")
	server, err := atDistance(c.rtt)(servers.ZooKeeper("tickTime=2000", "forceSync="+c.disk("yes", "no"))) // the default, which allows sessions of 15 s
	if err != nil {
		return nil, err
	}
	return &store{
		server:  server,
		prepare: func(ctx context.Context) error { return migrateURL(ctx, server.URL) },
		libraries: []library{
			simbaOn(zookeeper.Open),
			onZooKeeper("go-zookeeper's lock", true, withZKLock),
			onZooKeeper("create, delete", false, withNodes),
		},
		maxClients: 1001,
		skipped:    map[string]string{"clients10000": "the buffers of go-zookeeper would take up to 30 GB in this process"},
		calls:      func(ctx context.Context) (float64, error) { return monitored(ctx, server, "zk_packets_received") },
		records:    func(ctx context.Context) (float64, error) { return monitored(ctx, server, "zk_znode_count") },
		stop:       server.Stop,
	}, nil
}

// monitored returns a value that the server's command mntr reports.
func monitored(ctx context.Context, server *servers.Server, name string) (float64, error) {
	answer, err := server.FourLetters(ctx, "mntr")
	if err != nil {
		return 0, err
	}
	_, rest, ok := strings.Cut(answer, name+"\t")
	if !ok {
		return 0, errors.New("the server does not report " + name)
	}
	number, _, _ := strings.Cut(rest, "\n")
	return strconv.ParseFloat(number, 64)
}

// onZooKeeper returns a library whose sessions have one connection each.
func onZooKeeper(name string, waits bool, with func(*zk.Conn) lockFunc) library {
	return library{name, waits, true, func(_ context.Context, o options) (client, error) {
		return openSessions(o.sessions, func() error { return nil }, func() (client, error) {
			c, _, err := zk.Connect([]string{o.addr}, o.lease, zk.WithLogger(log.New(io.Discard, "", 0)))
			if err != nil {
				return client{}, err
			}
			_, _, err = c.Exists("/") // waits for the session
			return client{with(c), func() error { c.Close(); return nil }}, err
		})
	}}
}

func withZKLock(c *zk.Conn) lockFunc {
	return func(_ context.Context, name string) (func(context.Context) error, error) {
		l := zk.NewLock(c, "/locks/"+name, zk.WorldACL(zk.PermAll))
		return func(context.Context) error { return l.Unlock() }, l.Lock()
	}
}

func withNodes(c *zk.Conn) lockFunc {
	return func(_ context.Context, name string) (func(context.Context) error, error) {
		path, err := c.Create("/bench-"+name, nil, zk.FlagEphemeral, zk.WorldACL(zk.PermAll))
		return func(context.Context) error { return c.Delete(path, -1) }, err
	}
}
