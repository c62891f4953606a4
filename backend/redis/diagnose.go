package redis

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/maxlease"
)

var _ backend.Diagnoser = (*Store)(nil)

// Diagnose implements [backend.Diagnoser].
func (s *Store) Diagnose(ctx context.Context) ([]backend.Finding, error) {
	info, err := s.info(ctx)
	if err != nil {
		return nil, err
	}
	config := s.readSyncSettings(ctx)
	more, err := s.diagnoseSessions(ctx)
	if err != nil && !errors.Is(err, ErrPermission) {
		return nil, err
	}
	var findings []backend.Finding
	if info != "" {
		c := s.readCapacity(ctx, info)
		findings = diagnose(c, s.namespace)
		if serverMode(info) == "cluster" {
			findings = append(findings, c.reshardingFinding())
		}
	}
	if s.identity == besideScript {
		findings = append(findings, backend.Finding{
			Check: "detection", Status: backend.Warning, Advice: "ask your provider whether master_replid changes in each failover",
			Text: "scripts cannot call INFO, so each call takes three round trips; a proxy that reports a constant master_replid would hide a failover",
		})
	}
	findings = append(findings, crashFinding(info, config, s.identity), failoverFinding(info, s.replicas, s.identity))
	if _, err := s.Count(ctx, []backend.Count{{Size: 1, Step: 1}}); errors.Is(err, backend.ErrNoCounts) { // it only reads
		findings = append(findings, backend.Finding{
			Check: "limits", Status: backend.Warning, Advice: countAdvice,
			Text: "the user may not count calls, so rate limits use leases, and count apart from users that may",
		})
	}
	return append(findings, more...), nil
}

// diagnoseSessions checks the lease durations of the live sessions, and the cost of renewals.
func (s *Store) diagnoseSessions(ctx context.Context) ([]backend.Finding, error) {
	answer, err := s.do(ctx, call{script: diagnoseScript})
	if err != nil {
		return nil, err
	}
	var r replyReader
	fields := r.fields(answer, 2)
	if fields == nil {
		return nil, s.wrapErr(r.err)
	}
	var leases []time.Duration
	for _, v := range r.list(fields[1]) {
		leases = append(leases, r.duration(v))
	}
	findings := []backend.Finding{maxlease.Finding(s.maxLease, leases)}
	if r.number(fields[0]) == 0 {
		findings = append(findings, backend.Finding{
			Check: "permissions", Status: backend.Warning, Advice: "add +hlen to the ACL of the user",
			Text: "the user may not run HLEN: a renewal lists all leases of its session whenever one has changed",
		})
	}
	return findings, s.wrapErr(r.err)
}

// diagnose checks the output of INFO.
func diagnose(c capacity, namespace string) []backend.Finding {
	info := c.info
	server := "Redis " + infoField(info, "redis_version")
	if version := infoField(info, "valkey_version"); version != "" {
		server = "Valkey " + version
	}
	findings := []backend.Finding{
		{Check: "server", Status: backend.OK, Text: fmt.Sprintf("%s (%s), namespace %s", server, serverMode(info), namespace)},
		{Check: "eviction", Status: backend.OK, Text: fmt.Sprintf("%s: the server does not delete leases", infoField(info, "maxmemory_policy"))},
	}
	if err := checkEviction(info); err != nil {
		findings[1] = backend.Finding{Check: "eviction", Status: backend.Problem, Text: err.Error(), Advice: "set maxmemory-policy to noeviction"}
	} else if infoField(info, "maxmemory_policy") == "" {
		findings[1] = backend.Finding{Check: "eviction", Status: backend.Warning, Text: "the server does not report its maxmemory-policy", Advice: "make sure that it evicts no keys"}
	}
	return append(findings, c.memoryFinding())
}
