package nats

import (
	"context"
	"crypto/rand"
	"fmt"
	"strconv"
	"strings"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/simba-go/simba/backend"
)

// Diagnose implements [backend.Diagnoser]. It checks the settings of the bucket, and the permission
// for flow control.
func (b *bucket) Diagnose(ctx context.Context) (findings []backend.Finding, err error) {
	info, err := b.info(ctx)
	if err != nil {
		return nil, err
	}
	add := func(check string, status backend.Status, text, advice string) {
		findings = append(findings, backend.Finding{Check: check, Status: status, Text: text, Advice: advice})
	}
	config := info.Config
	if config.Replicas < 3 && b.conn.ConnectedClusterName() != "" {
		add("replicas", backend.Warning, fmt.Sprintf("%d: the failure of one server of the cluster can end all leases", config.Replicas),
			"give the bucket 3 replicas")
	} else {
		add("replicas", backend.OK, strconv.Itoa(config.Replicas), "")
	}
	if config.MaxAge != 0 || config.Discard == jetstream.DiscardOld && (config.MaxBytes > 0 || config.MaxMsgs > 0) {
		add("eviction", backend.Problem, "the bucket deletes old keys, even those of held leases", "remove its TTL, and set its discard policy to new")
	}
	if !config.AllowMsgTTL {
		add("markers", backend.Warning, "the bucket keeps a marker for each ended session and each deleted name",
			"set allow_msg_ttl on the stream "+config.Name+", which needs NATS 2.11")
	}
	if text := nearlyFull(info); text != "" {
		add("capacity", backend.Warning, text, capacityAdvice)
	}
	denied, err := call(ctx, b.link, b.deniedFlowControl)
	if err != nil {
		return nil, err
	}
	if len(denied) > 0 {
		add("notifications", backend.Warning,
			"the user may not answer flow control: a watch can stall after some thousand changes, and handovers then take seconds",
			"allow the user to publish to "+strings.Join(denied, " and "))
	}
	return append(findings, crashFinding(config), failoverFinding(config)), nil
}

// deniedFlowControl returns the subjects of flow control that the user may not use. A setting of the
// server chooses one of two forms. The test messages go to a consumer that does not exist.
func (b *bucket) deniedFlowControl(ctx context.Context) (denied []string, err error) {
	for _, prefix := range []string{"$JS.FC.", "$JS.FC.*.*."} {
		pattern := prefix + b.config.Name + ".>"
		subject := strings.NewReplacer("*", "_", ">", "doctor."+rand.Text()).Replace(pattern)
		if err := b.conn.Publish(subject, nil); err != nil {
			return nil, err
		}
		if err := b.conn.FlushWithContext(ctx); err != nil { // a refusal arrives before this answer
			return nil, err
		}
		if last := b.conn.LastError(); last != nil && strings.Contains(last.Error(), subject) {
			denied = append(denied, pattern)
		}
	}
	return denied, nil
}

// crashFinding is never OK: only the system account can read the sync_interval of a server, and the
// default loses writes.
func crashFinding(config jetstream.StreamConfig) backend.Finding {
	const loss = "two processes can then own a lease, and job records go back"
	f := backend.Finding{Check: "crash", Status: backend.Warning}
	switch {
	case config.Storage == jetstream.MemoryStorage:
		f.Text = "with storage: memory, a restart of all replicas loses all job records; leases end, and are withheld for a while"
		f.Advice = "use a bucket with file storage"
	case config.PersistMode == jetstream.AsyncPersistMode:
		f.Text = "with persist_mode: async, even a crash of the server's process loses confirmed writes: " + loss
		f.Advice = "use a bucket with the default persist_mode"
	default:
		f.Text = "leases and job records survive a crash of the server's process. With the default sync_interval, which clients cannot read, " +
			"a power failure loses up to 2 minutes of writes: " + loss
		f.Advice = "set sync_interval: always in the section jetstream of each server; if it is set, ignore this"
	}
	return f
}

func failoverFinding(config jetstream.StreamConfig) backend.Finding {
	if config.Replicas <= 1 {
		return backend.Finding{Check: "failover", Status: backend.OK, Text: "there is none with replicas: 1; leases and job records are on one server"}
	}
	return backend.Finding{Check: "failover", Status: backend.OK,
		Text: fmt.Sprintf("leases and job records survive: with replicas: %d, a write is confirmed when most of them have it", config.Replicas)}
}
