package etcd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/maxlease"
)

// Diagnose implements [backend.Diagnoser]. It checks the format, the lease durations of the
// sessions, the lead of the tokens, the size of the database, the members, and what survives a failure.
func (s *Store) Diagnose(ctx context.Context) ([]backend.Finding, error) {
	answers, header, err := s.read(ctx, clientv3.OpGet(s.keys.format()), clientv3.OpGet(s.keys.sessions(), clientv3.WithPrefix()))
	if err != nil {
		return nil, s.wrapErr(err)
	}
	var leases []time.Duration
	owners := make(map[string]*owner)
	for i, kv := range answers[1].Kvs {
		if err := readOwner(owners, string(kv.Key), answers[1].Kvs[i:]); err != nil {
			return nil, s.wrapErr(err)
		}
		leases = append(leases, owners[string(kv.Key)].lease)
	}
	findings := []backend.Finding{format.Finding(value(answers[0].Kvs)), maxlease.Finding(s.maxLease, leases)}
	if lead := time.Until(time.UnixMicro(int64(s.tokens.state().Offset) + header.Revision)); lead > 2*headStart {
		findings = append(findings, backend.Finding{Check: "tokens", Status: backend.Warning,
			Text:   fmt.Sprintf("%v ahead of this clock: until then, a loss of data makes them go back", lead.Round(time.Second)),
			Advice: "this is normal after a restore with --bump-revision; otherwise check the clocks of the clients"})
	}
	ctx, cancel := context.WithTimeout(ctx, memberTimeout)
	defer cancel()
	members := make([][]backend.Finding, len(s.endpoints))
	var running sync.WaitGroup
	for i, endpoint := range s.endpoints {
		running.Go(func() { members[i] = s.diagnoseMember(ctx, endpoint) })
	}
	if f, err := s.diagnoseCapacity(ctx); err == nil { // diagnoseMember reports a member without an answer
		findings = append(findings, f)
	}
	list, err := s.client.MemberList(ctx)
	findings = append(findings, crashFinding, failoverFinding(list))
	if err == nil && len(s.endpoints) == 1 && len(list.Members) > 1 {
		findings = append(findings, backend.Finding{Check: "members", Status: backend.Warning,
			Text:   fmt.Sprintf("the URL has one address, and the cluster has %d members", len(list.Members)),
			Advice: "list all members, unless the address is that of a load balancer"})
	}
	running.Wait()
	return append(findings, slices.Concat(members...)...), nil
}

// crashFinding is the same for all clusters, because members do not tell their flags.
var crashFinding = backend.Finding{Check: "crash", Status: backend.OK,
	Text: "leases survive, and so do job records: members write to disk before they answer, unless they run with --unsafe-no-fsync, which clients cannot see"}

// failoverFinding says what a change of the leader does. list is nil if it is not known.
func failoverFinding(list *clientv3.MemberListResponse) backend.Finding {
	f := backend.Finding{Check: "failover", Status: backend.OK,
		Text: "leases survive, and so do job records: a majority of the members has each confirmed write, with any settings"}
	if list != nil && len(list.Members) == 1 {
		f.Text = "there is none: the cluster has one member, which alone has the leases and job records"
	}
	return f
}

// memberTimeout is how long Diagnose waits for the members.
const memberTimeout = 3 * time.Second

// diagnoseMember checks the version and the alarms of a member, if the user may read them.
func (s *Store) diagnoseMember(ctx context.Context, endpoint string) []backend.Finding {
	member, err := s.client.Status(ctx, endpoint)
	if err = explain(err); errors.Is(err, ErrPermission) {
		return nil
	}
	if err != nil {
		return []backend.Finding{{Check: "members", Status: backend.Warning, Text: fmt.Sprintf("%s: %v", endpoint, err), Advice: "check etcdctl endpoint status"}}
	}
	findings := []backend.Finding{versionFinding(endpoint, member.Version)}
	if len(member.Errors) > 0 {
		advice := "see etcdctl alarm list"
		if strings.Contains(fmt.Sprint(member.Errors), "NOSPACE") {
			advice = reclaimAdvice
		}
		findings = append(findings, backend.Finding{Check: "alarms", Status: backend.Problem,
			Text: fmt.Sprintf("%s: %.500s", endpoint, strings.Join(member.Errors, "; ")), Advice: advice})
	}
	return findings
}

// versionFinding judges the version of a member. Before 3.5.13, a replaced leader with a slow disk
// ends sessions. Before 3.5.23, a renewal can succeed after the session has ended.
func versionFinding(endpoint, version string) backend.Finding {
	f := backend.Finding{Check: "version", Status: backend.OK, Text: fmt.Sprintf("%s runs etcd %.40s", endpoint, version)}
	v := make([]int, 3)
	_, err := fmt.Sscanf(version, "%d.%d.%d", &v[0], &v[1], &v[2])
	switch {
	case err == nil && slices.Compare(v, []int{3, 5, 23}) < 0:
		f.Status, f.Text = backend.Problem, f.Text+", which can end a session that its client still relies on"
	case err != nil || slices.Compare(v, []int{3, 5, 28}) < 0:
		f.Status, f.Text = backend.Warning, f.Text+", which is not supported"
	default:
		return f
	}
	f.Advice = "upgrade to the latest patch release of 3.5 or later"
	return f
}
