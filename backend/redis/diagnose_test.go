package redis

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/drivertest"
)

// snapshotInfo is healthyInfo for a server whose settings the store need not read.
const snapshotInfo = "\naof_enabled:0" + healthyInfo

// healthyInfo is the output of INFO without any problem. A field before it replaces its own.
const healthyInfo = "\nredis_version:7.0.15\nredis_mode:standalone\nrole:master\nmaster_replid:a1\nmaxmemory_policy:noeviction\n" +
	"used_memory:900\nused_memory_human:900B\nmaxmemory:0\nmaxmemory_human:1K\naof_enabled:1\nconnected_slaves:0\n"

func TestDiagnose(t *testing.T) {
	type setup struct {
		info, fsync, noFsync string
		preload              string
		replicas             int
		identity             identitySource
		sessions             any
	}
	findings := func(c setup) map[string]string {
		var log transcript
		var info any = c.info + healthyInfo
		if c.info == "refused" {
			info = redactedError("ERR unknown command")
		}
		if c.sessions == nil {
			c.sessions = tuple{1, list{}}
		}
		config := map[string]string{"appendfsync": "always", "no-appendfsync-on-rewrite": c.noFsync}
		if c.fsync != "" {
			config["appendfsync"] = strings.TrimSpace(c.fsync)
		}
		preload := map[string]string{preloadFile: c.preload}
		answers := list{info, config, preload, c.sessions, c.sessions} // a refused script is tried as read-only
		if c.identity == besideScript {
			answers = list{info, config, preload, info, c.sessions, info}
		}
		s := log.inTurn(answers...).open(t)
		s.replicas, s.identity = c.replicas, c.identity
		all, err := s.Diagnose(t.Context())
		texts := map[string]string{"error": fmt.Sprint(err)}
		for _, f := range all {
			if texts[f.Check] = string(f.Status) + ": " + f.Text + " | " + f.Advice; (f.Advice == "") != (f.Status == backend.OK) {
				t.Errorf("%+v: want advice exactly if something is wrong", f)
			}
		}
		return texts
	}
	type changes = map[string]string // check -> parts of its text, separated by *; empty if it is missing
	const lost = "warning: leases: safe, because the restarted server withholds grants; job records: "
	const unsaved, undetectable = "problem: the server could not save*full disk", "warning: leases: two clients can hold one*; job records: the latest"
	healthy := findings(setup{})
	for _, c := range []struct {
		setup
		want changes
	}{
		{setup{}, changes{
			"error": "<nil>", "server": "ok: Redis 7.0.15 (standalone), namespace n", "eviction": "ok: noeviction: ", "memory": "ok: 900B in use, without a limit",
			"crash":    "ok: leases: safe; job records: kept",
			"failover": "ok: no replica is connected", "max_lease": "ok: not set", "detection": "", "permissions": "",
		}},
		{setup{info: "valkey_version:8.1\nredis_mode:\nserver_mode:cluster"}, changes{"server": "ok: Valkey 8.1 (cluster)", "resharding": "ok: *up to 512.0 MiB"}},
		{setup{info: "maxmemory_policy:allkeys-lfu"}, changes{"eviction": `problem: the server may evict*"allkeys-lfu"`}},
		{setup{info: "maxmemory_policy:"}, changes{"eviction": "warning: the server does not report"}},
		{setup{info: "maxmemory:1000"}, changes{"memory": "ok: 900B of 1K in use |"}},
		{setup{info: "maxmemory:1000\nused_memory:901"}, changes{"memory": "warning: 900B of 1K in use; when it is full*raise maxmemory"}},
		{setup{info: "aof_last_write_status:err"}, changes{"crash": unsaved}},
		{setup{info: "rdb_last_bgsave_status:err"}, changes{"crash": unsaved}},
		{setup{info: "aof_enabled:0"}, changes{"crash": lost + "all since the last snapshot"}},
		{setup{info: "aof_enabled:"}, changes{"crash": lost + "*this user cannot read"}},
		{setup{fsync: " "}, changes{"crash": lost + "*this user cannot read"}},
		{setup{fsync: "everysec"}, changes{"crash": lost + "*with appendfsync everysec"}},
		{setup{noFsync: "yes"}, changes{"crash": lost + "*lost with no-appendfsync-on-rewrite yes"}},
		{setup{preload: "rdb:/backup.rdb"}, changes{"crash": lost + "all since the backup*remove preload-file"}},
		{setup{info: "connected_slaves:2"}, changes{"failover": "warning: with replicas=0 and 2 connected*put replicas=2"}},
		{setup{info: "connected_slaves:2", replicas: 1}, changes{"failover": "warning: with replicas=1 and 2"}},
		{setup{info: "connected_slaves:2", replicas: 2}, changes{"failover": "ok: *with replicas=2 every"}},
		{setup{replicas: 1}, changes{"failover": "problem: 0 replicas are connected*requires 1*repair"}},
		{setup{info: "refused", identity: noIdentity, replicas: 1}, changes{"server": "", "eviction": "", "memory": "", "crash": undetectable, "failover": undetectable}},
		{setup{identity: besideScript}, changes{"detection": "warning: scripts cannot call INFO"}},
		{setup{info: "refused", identity: noIdentity}, changes{"server": "", "eviction": "", "memory": "", "crash": undetectable, "failover": undetectable}},
		{setup{sessions: tuple{0, list{1, 2}}}, changes{"permissions": "warning: *+hlen", "max_lease": "warning: *from 1µs to 2µs"}},
		{setup{sessions: redactedError("NOPERM")}, changes{"max_lease": ""}},
	} {
		got := findings(c.setup)
		for _, check := range slices.Concat(slices.Collect(maps.Keys(got)), slices.Collect(maps.Keys(healthy)), slices.Collect(maps.Keys(c.want))) {
			if want, changed := c.want[check]; !changed {
				expectText(t, c.setup, got[check], healthy[check])
			} else if want == "" {
				expectText(t, c.setup, got[check], "")
			} else {
				expectError(t, errors.New(got[check]), strings.Split(want, "*")...)
			}
		}
	}
	expectText(t, "INFO fails", findings(setup{info: "refused"}), "map[error:simba: redis: a:1: ERR unknown command]")
	expectText(t, "the script fails", findings(setup{sessions: errInjected}), "map[error:simba: redis: a:1: injected fault]")
	_, err := new(transcript).inTurn(errInjected).open(t).Diagnose(t.Context())
	expectError(t, err, "injected fault")
}

// New sessions and renewals warn of lost data, and of the memory settings that Open has read.
func TestWarningsOfRenewals(t *testing.T) {
	ctx, warnings := drivertest.WarnContext(t)
	for _, c := range []struct {
		info   string
		states []int
		want   string
	}{
		{"", []int{serverIsEmpty, serverIsEmpty, serverGrants, serverGrants}, ""},
		{"", []int{serverGrants, serverIsEmpty}, "1 data"},
		{"", []int{serverInherits, serverIsEmpty, serverGrants}, "0 data"},
		{"maxmemory:1000\nused_memory:901", []int{serverGrants}, "0 capacity"},
	} {
		var log, got transcript
		answers := list{tuple{c.info + snapshotInfo, list{}, 1}}
		for _, state := range c.states {
			answers = append(answers, tuple{5, 7, 0, tuple{state, 1, 0, ""}})
		}
		s := log.inTurn(answers...).open(t)
		expectText(t, c, s.checkServer(ctx, false, false), "<nil>")
		for i := range c.states {
			for s.Renew(ctx, "s", 0, false); len(warnings) > 0; {
				got.add(i, (<-warnings).Cause)
			}
		}
		expectText(t, c, got.take(), c.want)
	}
}

// The store reads the memory settings once a minute in the background, and keeps them if that fails.
func TestMemorySettingsAreReadEachMinute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log transcript
		s := log.inTurn("first", errInjected, "second", errInjected).open(t)
		s.identity = noIdentity
		for range 7 {
			time.Sleep(memoryInterval / 2)
			info := s.recentCapacity().info
			synctest.Wait()
			log.add("got", info)
		}
		expectText(t, "calls", log.take(), "got; info; got; got first; info; got first; got first; info; got first; got second")
		_, err := s.info(t.Context())
		expectText(t, "a lost connection is no refusal", list{err, log.take()}, "[simba: redis: a:1: injected fault info]")
		s.Close()
		time.Sleep(memoryInterval)
		s.recentCapacity()
		synctest.Wait()
		expectText(t, "after Close", log.take(), "")
	})
}
