package nats

import (
	"context"
	"fmt"
	"strconv"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/simba-go/simba/backend"
)

// Diagnose implements [backend.Diagnoser]. It checks the settings of the bucket.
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
	if config.Storage == jetstream.MemoryStorage {
		add("persistence", backend.Warning, "the bucket is in memory: a restart loses all leases and notes", "use a bucket with file storage")
	}
	if config.MaxAge != 0 || config.Discard == jetstream.DiscardOld && (config.MaxBytes > 0 || config.MaxMsgs > 0) {
		add("eviction", backend.Problem, "the bucket deletes old keys, even those of held leases", "remove its TTL, and set its discard policy to new")
	}
	if !config.AllowMsgTTL {
		add("markers", backend.Warning, "the bucket keeps a marker for each ended session and each deleted name",
			"set allow_msg_ttl on the stream "+config.Name+", which needs NATS 2.11")
	}
	return findings, nil
}
