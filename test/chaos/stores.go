package main

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/kubernetes"
	"github.com/simba-go/simba/backend/registry"
	"github.com/simba-go/simba/backend/sqlite"
	"github.com/simba-go/simba/internal/testkit/servers"
	"github.com/simba-go/simba/test/chaos/deployment"
)

// store is a store that runs.
type store struct {
	url    string
	addr   string // the part of url that a proxy replaces; empty without a server
	server server // nil without a server
	data   storage
	stop   func() error

	failovers []fault // of a replicated store, which has neither server nor data

	prepare  func(context.Context) error // lets the new store grant leases at once; may be nil
	restored recovery                    // after older data were restored
	wiped    recovery                    // after all data were lost
}

// server is a server that can fail.
type server interface {
	Kill()
	Start(context.Context) error
	Pause() error
	Resume() error
}

// stores start the stores.
var stores = map[string]func(context.Context) (*store, error){
	"sqlite":     startSQLite,
	"redis":      startRedis,
	"postgres":   startPostgres,
	"mysql":      startMySQL,
	"zookeeper":  startZooKeeper,
	"etcd":       startEtcd,
	"nats":       startNATS,
	"kubernetes": startKubernetes,
	"s3":         startS3,
}

func startSQLite(context.Context) (*store, error) {
	dir, err := os.MkdirTemp("", "simba-chaos-sqlite-")
	if err != nil {
		return nil, err
	}
	folder := sqliteFolder(dir)
	return &store{url: filepath.Join(folder.data(), "leases.db"), data: folder, prepare: folder.Wipe, stop: func() error { return os.RemoveAll(dir) }}, nil
}

func startRedis(context.Context) (*store, error) {
	// Unlike everysec, this never postpones a write to the file, so a killed server loses nothing.
	return onServer(servers.Redis())
}

func startPostgres(context.Context) (*store, error) { return onSQLServer(servers.Postgres()) }

func startMySQL(context.Context) (*store, error) {
	return onSQLServer(servers.MariaDBOrMySQL("--innodb-flush-log-at-trx-commit=2"))
}

func onSQLServer(server *servers.Server, err error) (*store, error) {
	s, err := onServer(server, err)
	if err != nil {
		return nil, err
	}
	s.prepare = func(ctx context.Context) error { return migrateURL(ctx, s.url) }
	s.restored, s.wiped = recovery{wait: true}, recovery{wait: true, repair: s.prepare}
	return s, nil
}

func startZooKeeper(context.Context) (*store, error) {
	s, err := onServer(servers.ZooKeeper())
	if err != nil {
		return nil, err
	}
	s.prepare = func(ctx context.Context) error { return migrate(ctx, "zookeeper", s.url) }
	s.restored = recovery{stop: true, repair: func(ctx context.Context) error {
		old := s.url
		s.url = fmt.Sprintf("zookeeper://%s/simba%d", s.addr, now())
		return deployment.MoveZooKeeperNotes(ctx, old, s.url)
	}}
	return s, nil
}

func startEtcd(context.Context) (*store, error) {
	program, err := servers.Build(deployment.EtcdModule, "testserver")
	if err != nil {
		return nil, err
	}
	s, err := onServer(servers.Etcd(program))
	if err != nil {
		return nil, err
	}
	s.restored.repair = func(ctx context.Context) error { return deleteEtcdKey(ctx, s.addr, "simba/clock") }
	return s, nil
}

func startNATS(context.Context) (*store, error) {
	program, err := servers.Build(".", "nats-server")
	if err != nil {
		return nil, err
	}
	s, err := onServer(servers.NATS(program))
	if err != nil {
		return nil, err
	}
	s.prepare = func(ctx context.Context) error { return migrate(ctx, "nats", s.url) }
	s.restored.wait = true
	return s, nil
}

func startKubernetes(context.Context) (*store, error) {
	server, err := servers.KubeAPIServer()
	s, err := onServer(server, err)
	if err != nil {
		return nil, err
	}
	createNamespace := func(ctx context.Context) error {
		_, err := server.KubeCall(ctx, "POST", "/api/v1/namespaces", "apiVersion: v1\nkind: Namespace\nmetadata: {name: chaos}")
		return err
	}
	s.prepare = func(ctx context.Context) error {
		if err := createNamespace(ctx); err != nil {
			return err
		}
		return migrate(ctx, "kubernetes", s.url)
	}
	s.restored.wait, s.wiped.repair = true, createNamespace
	return s, nil
}

func startS3(ctx context.Context) (*store, error) {
	server := newS3Server()
	if err := server.Start(ctx); err != nil {
		return nil, err
	}
	url := "s3://" + bucket + "?region=local&endpoint=http://" + server.addr
	return &store{
		url: url, addr: server.addr, server: server, data: server, stop: func() error { server.Kill(); return nil },
		prepare:  func(ctx context.Context) error { return migrate(ctx, "s3", url) },
		restored: recovery{wait: true},
	}, nil
}

// migrate declares that a store is new, so that it grants leases at once.
func migrate(ctx context.Context, name, url string) error {
	store, closeStore, err := openStore(ctx, name, url)
	if err != nil {
		return err
	}
	return errors.Join(store.(interface{ MigrateNew(context.Context) error }).MigrateNew(ctx), closeStore())
}

// migrateURL does what simba migrate --new does. Unlike migrate, it needs no store that can be opened.
func migrateURL(ctx context.Context, url string) error {
	_, err := registry.Migrate(ctx, servers.StoreURL(url), backend.MigrateOptions{New: true})
	return err
}

// onServer returns the store on a server that was started.
func onServer(server *servers.Server, err error) (*store, error) {
	if err != nil {
		return nil, err
	}
	return &store{url: server.URL, addr: server.Addr, server: server, data: server, stop: server.Stop}, nil
}

// openStore opens the store in a worker. It tries again until the server is available. The package
// deployment imports the packages of all stores.
func openStore(ctx context.Context, name, url string) (simba.Store, func() error, error) {
	switch name {
	case "sqlite":
		return opened(sqlite.Open(ctx, url))
	case "kubernetes":
		// The server runs on this machine, with a new certificate.
		transport := &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, MaxIdleConnsPerHost: 32}
		return opened(kubernetes.New(kubernetes.Options{Namespace: "chaos", Server: url, Client: &http.Client{Transport: deployment.Bearer{Transport: transport, Token: "admin"}}}))
	case "s3":
		deployment.IsolateAWS()
	}
	for {
		attempt, cancel := context.WithTimeout(ctx, 5*time.Second)
		s, err := registry.Open(attempt, servers.StoreURL(url))
		cancel()
		if err == nil || ctx.Err() != nil {
			return opened(s, err)
		}
		fmt.Fprintln(os.Stderr, err)
		time.Sleep(100 * time.Millisecond)
	}
}

func opened(s registry.Store, err error) (simba.Store, func() error, error) {
	if err != nil {
		return nil, nil, err
	}
	return s, s.Close, nil
}
