package deployment

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"os"
	"os/exec"
	"strings"
	"time"

	"github.com/go-zookeeper/zk"
	"golang.org/x/sync/errgroup"

	"github.com/simba-go/simba/backend/zookeeper"
	"github.com/simba-go/simba/internal/testkit/servers"
)

// ensemble is an ensemble of ZooKeeper.
type ensemble struct {
	*Deployment
	namespace string // changes with each restore
}

func startZooKeeper(ctx context.Context, d *Deployment, n int) (err error) {
	e := &ensemble{Deployment: d, namespace: namespace}
	if err := e.startNodes(n); err != nil {
		return err
	}
	d.lack("ZooKeeper has no command for it", Switchover, KillCalls)
	d.lack("ZooKeeper has no accounts: each node lists the passwords that it admits", Passwords)
	d.lack("each session needs a connection of its own", OwnClient)
	d.open, d.Backup, d.RestoresOffline = byURL(zookeeper.Open), e.backup, true
	d.WhileFull = e.whileFull
	d.LifetimeIndex = 3 // a node for its end, and a parent for each of the two
	d.oneAddress = func(primary int) string { return zooKeeperURL(e.namespace, d.nodes[(primary+1)%n].Addr) }
	d.leads = func(ctx context.Context, i int) error { return e.reports(ctx, i, "zk_server_state\tleader") }
	d.replicated = func(ctx context.Context, i int) error {
		return errors.Join(e.reports(ctx, i, fmt.Sprint("zk_synced_followers\t", n-1)), e.acceptTLS(ctx))
	}
	d.create = func(ctx context.Context, name string) (string, error) {
		return migrated(ctx, zookeeper.MigrateURL, zooKeeperURL(name, d.addresses()...))
	}
	d.Records = func(ctx context.Context) (count int, err error) {
		err = walkZooKeeper(ctx, d.nodes[0].Addr, "/"+e.namespace, func(*zk.Conn, string) error { count++; return nil })
		return count, err
	}
	if err := d.Settle(ctx); err != nil {
		return err
	}
	d.URL, err = d.create(ctx, namespace)
	if err != nil {
		return err
	}
	d.OpenReader = d.opener(strings.Replace(d.URL, "//app:", "//reader:", 1))
	access := append(zk.DigestACL(zk.PermAll, "app", Password), zk.DigestACL(zk.PermRead, "reader", Password)...)
	return walkZooKeeper(ctx, d.nodes[0].Addr, "/"+namespace, func(conn *zk.Conn, path string) error { return failure(conn.SetACL(path, access, -1)) })
}

func zooKeeperURL(name string, hosts ...string) string {
	return fmt.Sprintf("zookeeper://app:%s@%s/%s?tls=true", Password, strings.Join(hosts, ","), name)
}

func (e *ensemble) startNodes(n int) error {
	key, err := os.ReadFile(certificate.KeyFile)
	public, failed := os.ReadFile(certificate.File)
	keyStore := certificate.KeyFile + ".store.pem"
	if err := errors.Join(err, failed, os.WriteFile(keyStore, append(key, public...), 0o600)); err != nil {
		return err
	}
	settings := []string{"maxSessionTimeout=600000", "initLimit=80", "preAllocSize=1024", "enforceQuota=true",
		"serverCnxnFactory=org.apache.zookeeper.server.NettyServerCnxnFactory", "client.portUnification=true",
		"ssl.keyStore.location=" + keyStore, "ssl.trustStore.location=" + certificate.File, "ssl.clientAuth=none"}
	if e.defaults {
		settings = append(settings, "forceSync=yes")
	}
	members, err := servers.NewEnsemble(n, nil, settings...)
	if err != nil {
		return err
	}
	e.nodes = members.Servers
	e.onStop(members.Stop)
	return nil
}

func (e *ensemble) reports(ctx context.Context, i int, line string) error {
	answer, err := e.nodes[i].FourLetters(ctx, "mntr")
	return expect(strings.Contains(answer, line), "it does not report "+line, err)
}

// acceptTLS returns nil if each server completes a handshake quickly. Its first ones take seconds,
// while Java loads the code.
func (e *ensemble) acceptTLS(ctx context.Context) error {
	dialer := tls.Dialer{NetDialer: &net.Dialer{Timeout: 500 * time.Millisecond}}
	var dials errgroup.Group
	for _, node := range e.nodes {
		dials.Go(func() error {
			conn, err := dialer.DialContext(ctx, "tcp", node.Addr)
			if err != nil {
				return err
			}
			return conn.Close()
		})
	}
	return dials.Wait()
}

// whileFull does the work of setquota -N and delquota, with the present number of nodes.
func (e *ensemble) whileFull(ctx context.Context, f func()) error {
	count, err := e.Records(ctx)
	if err != nil {
		return err
	}
	quota, access := "/zookeeper/quota/"+e.namespace, zk.WorldACL(zk.PermAll)
	err = withZooKeeper(ctx, e.nodes[0].Addr, func(conn *zk.Conn) (err error) {
		for _, node := range []string{quota, quota + "/zookeeper_limits", quota + "/zookeeper_stats"} {
			limit := fmt.Append(nil, "count=-1,bytes=-1=;countHardLimit=", count)
			err = errors.Join(err, failure(conn.Create(node, limit, zk.FlagPersistent, access)))
		}
		_, refusal := conn.Create("/"+e.namespace+"/probe", nil, zk.FlagEphemeral, access)
		return expect(refusal != nil, "the namespace is not full", err)
	})
	if err == nil {
		f()
	}
	remove := func(conn *zk.Conn, path string) error { return conn.Delete(path, -1) }
	return errors.Join(err, walkZooKeeper(ctx, e.nodes[0].Addr, quota, remove))
}

// backup copies the snapshots and transaction logs of the running servers.
func (e *ensemble) backup(context.Context) (Restore, error) {
	var copies []func() error
	for _, node := range e.nodes {
		restore, err := node.Save()
		if err != nil {
			return nil, err
		}
		copies = append(copies, restore)
	}
	return func(ctx context.Context, _ time.Duration) error {
		if err := errors.Join(restartAll(ctx, e.nodes, func(i int) error { return copies[i]() }), e.Settle(ctx)); err != nil {
			return err
		}
		old := e.URL
		e.namespace += "-restored"
		e.URL = zooKeeperURL(e.namespace, e.addresses()...)
		return MoveZooKeeperNotes(ctx, old, e.URL)
	}, nil
}

// MoveZooKeeperNotes takes the manual's steps after a restore: it creates a new namespace, and copies the notes to it.
func MoveZooKeeperNotes(ctx context.Context, fromURL, toURL string) error {
	if _, err := migrated(ctx, zookeeper.MigrateURL, toURL); err != nil {
		return err
	}
	out, err := exec.CommandContext(ctx, "go", "run", "github.com/simba-go/simba/backend/zookeeper/copynotes", fromURL, toURL).CombinedOutput()
	if err != nil {
		return fmt.Errorf("%w: %s", err, out)
	}
	return nil
}

// withZooKeeper calls f with a connection of the user "app".
func withZooKeeper(ctx context.Context, addr string, f func(*zk.Conn) error) error {
	conn, _, err := zk.Connect([]string{addr}, time.Minute, zk.WithLogger(log.New(io.Discard, "", 0)))
	if err != nil {
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, conn.Close)()
	return errors.Join(conn.AddAuth("digest", []byte("app:"+Password)), f(conn))
}

// walkZooKeeper visits each node of a tree after its children.
func walkZooKeeper(ctx context.Context, addr, root string, visit func(conn *zk.Conn, path string) error) error {
	var walk func(conn *zk.Conn, path string) error
	walk = func(conn *zk.Conn, path string) error {
		children, _, err := conn.Children(path)
		for _, child := range children {
			err = errors.Join(err, walk(conn, path+"/"+child))
		}
		if err == nil {
			err = visit(conn, path)
		}
		if errors.Is(err, zk.ErrNoNode) { // the node of a session that has just expired
			return nil
		}
		return err
	}
	return withZooKeeper(ctx, addr, func(conn *zk.Conn) error { return walk(conn, root) })
}
