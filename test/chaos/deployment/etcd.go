package deployment

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/simba-go/simba/backend/etcd"
	"github.com/simba-go/simba/internal/testkit/servers"
)

// EtcdModule is the folder of the module that builds etcd and its tools.
const EtcdModule = "../../backend/etcd/testserver"

// etcdMembers is a cluster of etcd. The administrator has ports of its own, so that those of the
// clients can stay closed after a restore.
type etcdMembers struct {
	*Deployment
	peers                   servers.EtcdPeers
	adminPorts, clientPorts []int
}

func startEtcd(ctx context.Context, d *Deployment, n int) error {
	program, err := servers.Build(EtcdModule, "testserver")
	ports, failed := servers.FreePorts(3 * n)
	if err := errors.Join(err, failed); err != nil {
		return err
	}
	e := &etcdMembers{d, ports[:n], ports[n : 2*n], ports[2*n:]}
	for i := range n {
		files := map[string]string{"etcd.yaml": e.config(i, true)}
		if err := d.add(servers.Custom{Program: program, Port: e.adminPorts[i], Files: files, Args: []string{"etcd.yaml"}}.Start()); err != nil {
			return err
		}
	}
	d.lack("etcd has no command that ends a call", KillCalls)
	d.lack("the store creates its clients itself", OwnClient)
	d.Withholds = func(lease time.Duration, restored bool) time.Duration {
		if restored {
			return lease
		}
		return 0
	}
	d.open, d.OpenReader = byURL(etcd.Open), d.opener(etcdURL("reader", namespace, e.clientPorts...))
	d.Refuse, d.Backup, d.Records = e.refuse, e.backup, e.records
	d.WhileFull, d.Reclaim = e.whileFull, e.reclaim
	d.leads, d.replicated, d.handOver = e.isLeader, e.allServe, e.moveLeader
	d.oneAddress = func(primary int) string { return etcdURL("app", namespace, e.clientPorts[(primary+1)%n]) }
	d.create = func(ctx context.Context, name string) (string, error) {
		return migrated(ctx, etcd.MigrateURL, etcdURL("app", name, e.clientPorts...))
	}
	if err := errors.Join(d.Settle(ctx), e.enableAuth(ctx)); err != nil {
		return err
	}
	d.URL, err = d.create(ctx, namespace)
	return err
}

func etcdURL(user, name string, ports ...int) string {
	var hosts []string
	for _, port := range ports {
		hosts = append(hosts, address(port))
	}
	return fmt.Sprintf("etcd://%s:%s@%s/%s?tls=true", user, Password, strings.Join(hosts, ","), name)
}

func (e *etcdMembers) config(i int, public bool) string {
	listen, advertise := "https://"+address(e.adminPorts[i]), "https://"+address(e.clientPorts[i])
	if public {
		listen += "," + advertise
	}
	return fmt.Sprintf(`%s
data-dir: data
log-level: error
bcrypt-cost: 4
listen-client-urls: %s
advertise-client-urls: %s
client-transport-security: {cert-file: %s, key-file: %s}
`, e.peers.Settings(i), listen, advertise, certificate.File, certificate.KeyFile)
}

// asRoot calls f with an administrator's client of one member.
func (e *etcdMembers) asRoot(ctx context.Context, i int, f func(*clientv3.Client) error) error {
	client, err := clientv3.New(clientv3.Config{
		Context: ctx, Endpoints: []string{e.nodes[i].Addr}, TLS: &tls.Config{}, Username: "root", Password: Password, Logger: zap.NewNop(),
	})
	if err != nil {
		return err
	}
	defer client.Close()
	return f(client)
}

// failure returns the error of a call whose result does not matter.
func failure[T any](_ T, err error) error { return err }

func (e *etcdMembers) enableAuth(ctx context.Context) error {
	return e.asRoot(ctx, 0, func(c *clientv3.Client) (err error) {
		for _, user := range []string{"root", "app", "reader"} {
			err = errors.Join(err, failure(c.UserAdd(ctx, user, Password)), failure(c.RoleAdd(ctx, user)), failure(c.UserGrantRole(ctx, user, user)))
		}
		grant := func(role, prefix string, permission clientv3.PermissionType) error {
			return failure(c.RoleGrantPermission(ctx, role, prefix, clientv3.GetPrefixRangeEnd(prefix), permission))
		}
		read, write := clientv3.PermissionType(clientv3.PermRead), clientv3.PermissionType(clientv3.PermReadWrite)
		return errors.Join(err, grant("app", namespace+"/", write), grant("app", "test", write), grant("reader", namespace+"/", read),
			failure(c.AuthEnable(ctx)))
	})
}

func (e *etcdMembers) status(ctx context.Context, i int) (status *clientv3.StatusResponse, err error) {
	err = e.asRoot(ctx, i, func(c *clientv3.Client) (err error) {
		if _, err = c.Get(ctx, "probe"); err == nil { // needs a quorum
			status, err = c.Status(ctx, e.nodes[i].Addr)
		}
		return err
	})
	return status, err
}

func (e *etcdMembers) isLeader(ctx context.Context, i int) error {
	status, err := e.status(ctx, i)
	return expect(err == nil && status.Leader == status.Header.MemberId, "it follows", err)
}

func (e *etcdMembers) allServe(ctx context.Context, _ int) (err error) {
	for i := range e.nodes {
		err = errors.Join(err, failure(e.status(ctx, i)))
	}
	return err
}

func (e *etcdMembers) moveLeader(ctx context.Context, leader int) error {
	next, err := e.status(ctx, (leader+1)%len(e.nodes))
	if err != nil {
		return err
	}
	return e.asRoot(ctx, leader, func(c *clientv3.Client) error { return failure(c.MoveLeader(ctx, next.Header.MemberId)) })
}

func (e *etcdMembers) refuse(ctx context.Context, refuse bool) error {
	return e.asRoot(ctx, 0, func(c *clientv3.Client) error { return failure(c.UserChangePassword(ctx, "app", appPassword(refuse))) })
}

func (e *etcdMembers) records(ctx context.Context) (n int, err error) {
	err = e.asRoot(ctx, 0, func(c *clientv3.Client) error {
		keys, err := c.Get(ctx, namespace+"/", clientv3.WithPrefix(), clientv3.WithCountOnly())
		if err == nil {
			n = int(keys.Count)
		}
		return err
	})
	return n, err
}

// whileFull raises the alarm of a member at its quota. Lowering the quota would need a restart.
func (e *etcdMembers) whileFull(ctx context.Context, f func()) error {
	status, err := e.status(ctx, 0)
	if err != nil {
		return err
	}
	return e.asRoot(ctx, 0, func(c *clientv3.Client) error {
		alarm := &pb.AlarmRequest{
			Action: pb.AlarmRequest_ACTIVATE, MemberID: status.Header.MemberId, Alarm: pb.AlarmType_NOSPACE,
		}
		if _, err := pb.NewMaintenanceClient(c.ActiveConnection()).Alarm(ctx, alarm); err != nil {
			return err
		}
		f()
		return failure(c.AlarmDisarm(ctx, &clientv3.AlarmMember{}))
	})
}

// reclaim makes the calls of etcdctl compact, defrag and alarm disarm.
func (e *etcdMembers) reclaim(ctx context.Context) error {
	status, err := e.status(ctx, 0)
	if err != nil {
		return err
	}
	return e.asRoot(ctx, 0, func(c *clientv3.Client) error {
		err := failure(c.Compact(ctx, status.Header.Revision, clientv3.WithCompactPhysical()))
		for _, node := range e.nodes {
			err = errors.Join(err, failure(c.Defragment(ctx, node.Addr)))
		}
		return errors.Join(err, failure(c.AlarmDisarm(ctx, &clientv3.AlarmMember{})))
	})
}

func (e *etcdMembers) backup(ctx context.Context) (Restore, error) {
	return e.restore, e.asRoot(ctx, 0, func(c *clientv3.Client) error {
		answer, err := c.SnapshotWithVersion(ctx)
		if err != nil {
			return err
		}
		snapshot, err := io.ReadAll(answer.Snapshot)
		return errors.Join(err, answer.Snapshot.Close(), os.WriteFile(e.nodes[0].Path("backup"), snapshot, 0o600))
	})
}

func (e *etcdMembers) restore(ctx context.Context, _ time.Duration) error {
	etcdutl, err := servers.Build(EtcdModule, "etcdutl")
	if err != nil {
		return err
	}
	configure := func(i int, public bool) error {
		return os.WriteFile(e.nodes[i].Path("etcd.yaml"), []byte(e.config(i, public)), 0o600)
	}
	err = restartAll(ctx, e.nodes, func(i int) error {
		return errors.Join(configure(i, false), os.RemoveAll(e.nodes[i].Path("data")),
			e.nodes[i].RunTool(ctx, etcdutl, "snapshot", "restore", e.nodes[0].Path("backup"), "--bump-revision=1000000000", "--mark-compacted",
				"--data-dir=data", fmt.Sprint("--name=m", i),
				"--initial-cluster="+e.peers.Members(), "--initial-advertise-peer-urls="+e.peers.URL(i)))
	})
	if err != nil {
		return err
	}
	err = await(ctx, "the key clock is deleted", func(ctx context.Context) error {
		return e.asRoot(ctx, 0, func(c *clientv3.Client) error { return failure(c.Delete(ctx, namespace+"/clock")) })
	})
	return errors.Join(err, restartAll(ctx, e.nodes, func(i int) error { return configure(i, true) }), e.Settle(ctx))
}
