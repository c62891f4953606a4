package deployment

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"strings"
	"syscall"
	"time"

	natsgo "github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/simba-go/simba/backend/nats"
	"github.com/simba-go/simba/internal/testkit/servers"
)

// natsServers is a cluster of NATS, each of whose servers has a replica of the bucket.
type natsServers struct{ *Deployment }

const natsStream = "KV_" + namespace

func startNATS(ctx context.Context, d *Deployment, nodes int) error {
	n := natsServers{d}
	if err := n.startNodes(nodes); err != nil {
		return err
	}
	url := func(user, bucket string, hosts ...string) string {
		return fmt.Sprintf("tls://%s:%s@%s/?bucket=%s&replicas=%d", user, Password, strings.Join(hosts, ","), bucket, nodes)
	}
	d.lack("NATS has no command that ends a call", KillCalls)
	d.WhileFull, d.DuringBackup = n.whileFull, n.duringBackup
	d.OneByOne, d.open, d.URL = true, byURL(nats.Open), url("app", namespace, d.addresses()...)
	d.OpenReader, d.OpenOwn = d.opener(url("reader", namespace, d.addresses()...)), n.openOwn
	d.Refuse, d.Backup, d.Records, d.leads, d.replicated = n.refuse, n.backup, n.records, n.isLeader, n.replicasAreCurrent
	d.oneAddress = func(primary int) string { return url("app", namespace, d.nodes[primary].Addr) }
	d.handOver = func(ctx context.Context, i int) error {
		return n.asAdmin(i, func(c *natsgo.Conn) error { return natsCall(ctx, c, streamAPI("LEADER.STEPDOWN"), nil, new(any)) })
	}
	d.create = func(ctx context.Context, bucket string) (string, error) {
		return migrated(ctx, nats.MigrateURL, url("admin", bucket, d.addresses()...))
	}
	if err := await(ctx, "the bucket is created", func(ctx context.Context) error { return failure(d.create(ctx, namespace)) }); err != nil {
		return err
	}
	return d.Settle(ctx)
}

func (n natsServers) startNodes(nodes int) error {
	program, err := servers.Build(".", "nats-server")
	ports, failed := servers.FreePorts(2 * nodes)
	if err := errors.Join(err, failed); err != nil {
		return err
	}
	var routes []string
	for _, port := range ports[nodes:] {
		routes = append(routes, `"nats://`+address(port)+`"`)
	}
	for i := range nodes {
		config := fmt.Sprintf(`server_name: n%d
listen: %q
jetstream {store_dir: data}
tls {cert_file: %q, key_file: %q, timeout: 10}
cluster {name: main, listen: %q, routes: [%s]}
include users.conf
`, i, address(ports[i]), certificate.File, certificate.KeyFile, address(ports[nodes+i]), strings.Join(routes, ","))
		files := map[string]string{"nats.conf": config, "users.conf": natsUsers(false)}
		if err := n.add(servers.Custom{Program: program, Port: ports[i], Files: files, Args: []string{"-c", "nats.conf"}}.Start()); err != nil {
			return err
		}
	}
	return nil
}

func natsUsers(refuse bool) string {
	reads := fmt.Sprintf(`"$JS.API.INFO", %q, %q`, streamAPI("INFO"), streamAPI("MSG.GET"))
	for _, call := range []string{"CREATE", "DELETE", "INFO", "MSG.NEXT"} {
		reads += fmt.Sprintf(`, "$JS.API.CONSUMER.%s.%s.>"`, call, natsStream)
	}
	return fmt.Sprintf(`authorization {users: [
	{user: admin, password: %[1]q}
	{user: reader, password: %[1]q, permissions: {subscribe: "_INBOX.>", publish: [%[3]s]}}
	{user: app, password: %[2]q, permissions: {subscribe: "_INBOX.>", publish: [%[3]s, "$KV.%[4]s.>", %[5]q]}}
]}
`, Password, appPassword(refuse), reads, namespace, streamAPI("PURGE"))
}

func streamAPI(call string) string { return "$JS.API.STREAM." + call + "." + natsStream }

func (n natsServers) openOwn(ctx context.Context) (Store, error) {
	conn, err := natsgo.Connect(strings.Join(n.addresses(), ","), natsgo.Secure(), natsgo.UserInfo("app", Password))
	if err != nil {
		return nil, err
	}
	n.onStop(func() error { conn.Close(); return nil })
	return nats.New(ctx, conn, nats.Options{Bucket: namespace})
}

func (n natsServers) asAdmin(i int, f func(*natsgo.Conn) error) error {
	conn, err := natsgo.Connect("tls://"+n.nodes[i].Addr, natsgo.UserInfo("admin", Password), natsgo.NoReconnect(), natsgo.Timeout(10*time.Second))
	if err != nil {
		return err
	}
	defer conn.Close()
	return f(conn)
}

// natsCall calls the API of JetStream.
func natsCall(ctx context.Context, conn *natsgo.Conn, subject string, request []byte, answer any) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	message, err := conn.RequestWithContext(ctx, subject, request)
	if err != nil || len(message.Data) == 0 {
		return err
	}
	var status struct{ Error *jetstream.APIError }
	if json.Unmarshal(message.Data, &status) == nil && status.Error != nil {
		return fmt.Errorf("%s: %w", subject, status.Error)
	}
	return json.Unmarshal(message.Data, answer)
}

func (n natsServers) info(ctx context.Context, i int) (info struct{ Cluster jetstream.ClusterInfo }, err error) {
	err = n.asAdmin(i, func(c *natsgo.Conn) error {
		// Only the leader of the whole cluster answers the first call, and watches need it.
		return errors.Join(natsCall(ctx, c, "$JS.API.INFO", nil, new(any)), natsCall(ctx, c, streamAPI("INFO"), nil, &info))
	})
	return info, err
}

func (n natsServers) isLeader(ctx context.Context, i int) error {
	info, err := n.info(ctx, i)
	return expect(info.Cluster.Leader == fmt.Sprint("n", i), "it follows", err)
}

func (n natsServers) replicasAreCurrent(ctx context.Context, leader int) error {
	info, err := n.info(ctx, leader)
	for _, replica := range info.Cluster.Replicas {
		err = expect(replica.Current && !replica.Offline && replica.Active < 2*time.Second, replica.Name+" is behind", err)
	}
	return err
}

func (n natsServers) refuse(ctx context.Context, refuse bool) (err error) {
	for _, node := range n.nodes {
		err = errors.Join(err, os.WriteFile(node.Path("users.conf"), []byte(natsUsers(refuse)), 0o600), syscall.Kill(node.Pid(), syscall.SIGHUP))
	}
	return errors.Join(err, await(ctx, "the servers have read their configuration", func(context.Context) (err error) {
		for _, node := range n.nodes {
			conn, failed := natsgo.Connect("tls://"+node.Addr, natsgo.UserInfo("app", appPassword(refuse)))
			conn.Close()
			err = errors.Join(err, failed)
		}
		return err
	}))
}

func (n natsServers) records(ctx context.Context) (count int, err error) {
	err = n.asAdmin(0, func(c *natsgo.Conn) error {
		js, err := jetstream.New(c)
		if err != nil {
			return err
		}
		return await(ctx, "the keys are listed", func(ctx context.Context) error {
			bucket, err := js.KeyValue(ctx, namespace)
			if err != nil {
				return err
			}
			keys, err := bucket.Keys(ctx)
			count = len(keys)
			return err
		})
	})
	return count, err
}

func (n natsServers) whileFull(ctx context.Context, f func()) error {
	return n.asAdmin(0, func(c *natsgo.Conn) error {
		js, err := jetstream.New(c)
		if err != nil {
			return err
		}
		var info *jetstream.StreamInfo
		err = await(ctx, "the markers of deleted keys have expired", func(ctx context.Context) error {
			keys, err := n.records(ctx)
			stream, failed := js.Stream(ctx, natsStream)
			if err := errors.Join(err, failed); err != nil {
				return err
			}
			info = stream.CachedInfo()
			return expect(info.State.Msgs == uint64(keys), "some are left", nil)
		})
		if err != nil {
			return err
		}
		limited := info.Config
		limited.MaxBytes = int64(info.State.Bytes)
		if _, err := js.UpdateStream(ctx, limited); err != nil {
			return err
		}
		_, refusal := js.Publish(ctx, "$KV."+namespace+".probe", nil)
		if err = expect(refusal != nil, "the bucket is not full", nil); err == nil {
			f()
		}
		return errors.Join(err, failure(js.UpdateStream(ctx, info.Config)))
	})
}

// natsBackup is what nats stream backup saves.
type natsBackup struct {
	Config, State json.RawMessage
	chunks        [][]byte // the last one is empty
}

// backup keeps clients away, as the manual says: a snapshot omits each record that is rewritten while it is taken.
func (n natsServers) backup(ctx context.Context) (Restore, error) {
	var b natsBackup
	save := func() error { return n.asAdmin(0, func(c *natsgo.Conn) error { return b.save(ctx, c) }) }
	return func(ctx context.Context, lease time.Duration) error {
		return n.withoutClients(ctx, lease, func() error {
			return errors.Join(n.asAdmin(0, func(c *natsgo.Conn) error { return b.restore(ctx, c) }), n.Settle(ctx))
		})
	}, n.withoutClients(ctx, time.Second, save)
}

// duringBackup takes a snapshot beside clients. It may be incomplete, but must do no harm.
func (n natsServers) duringBackup(ctx context.Context, f func()) error {
	return beside(f, func() error {
		return n.asAdmin(0, func(c *natsgo.Conn) error { return new(natsBackup).save(ctx, c) })
	})
}

func (b *natsBackup) save(ctx context.Context, conn *natsgo.Conn) error {
	inbox, err := conn.SubscribeSync(conn.NewInbox())
	if err != nil {
		return err
	}
	if err := natsCall(ctx, conn, streamAPI("SNAPSHOT"), fmt.Appendf(nil, `{"deliver_subject":%q,"no_consumers":true}`, inbox.Subject), b); err != nil {
		return err
	}
	for {
		chunk, err := inbox.NextMsg(time.Minute)
		if err != nil {
			return err
		}
		if b.chunks = append(b.chunks, chunk.Data); len(chunk.Data) == 0 {
			return nil
		}
		chunk.Respond(nil) // fails unless the server has asked for an acknowledgement
	}
}

func (b *natsBackup) restore(ctx context.Context, conn *natsgo.Conn) error {
	var upload struct {
		Subject string `json:"deliver_subject"`
	}
	err := errors.Join(natsCall(ctx, conn, streamAPI("DELETE"), nil, new(any)),
		natsCall(ctx, conn, streamAPI("RESTORE"), fmt.Appendf(nil, `{"config":%s,"state":%s}`, b.Config, b.State), &upload))
	for i := 0; i < len(b.chunks) && err == nil; i++ {
		err = natsCall(ctx, conn, upload.Subject, b.chunks[i], new(any))
	}
	return err
}
