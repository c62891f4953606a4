package main

import (
	"cmp"
	"path"
	"slices"
	"testing"

	"github.com/simba-go/simba/test/chaos/deployment"
)

// storyStore is a store of the story. Its servers have their vendor's default settings.
type storyStore struct {
	name  string
	title string // in the manual's table
	// single and replicated are topologies. An event that needs no replica uses the first one that
	// exists.
	single, replicated string
	pooled             bool // it has rows only for a planned switchover
}

func (s storyStore) isSQL() bool { return s.title == "PostgreSQL" || s.title == "MariaDB" }

var storyStores = []storyStore{
	{name: "sentinel", title: "Sentinel", replicated: "redis-sentinel"},
	{name: "mariadb", title: "MariaDB", single: "mysql", replicated: "mariadb-semisync"},
	{name: "postgres", title: "PostgreSQL", single: "postgres", replicated: "postgres-standby"},
	{name: "pgbouncer", title: "PostgreSQL", replicated: deployment.PooledStandby, pooled: true},
	{name: "redis", title: "Redis", single: "redis"},
	{name: "appendonly", title: "Redis with AOF", single: "redis-appendonly"},
}

// storyEvent is what happens to the store.
type storyEvent struct {
	name     string
	title    string // in the manual's table
	outage   deployment.Outage
	promotes bool // it needs a replica
	sudden   bool // replicas that do not live through it are killed, and not stopped
	restores bool
}

var storyEvents = []storyEvent{
	{name: "restart", title: "a clean restart", outage: (*deployment.Deployment).Restart},
	{name: "kill", title: "`kill -9` and a restart", outage: (*deployment.Deployment).KillAndRestart, sudden: true},
	{name: "switchover", title: "a planned switchover", outage: (*deployment.Deployment).PlannedSwitchover, promotes: true},
	{name: "lag", title: "the promotion of a replica that lags", outage: (*deployment.Deployment).PromoteLaggingReplica,
		promotes: true, sudden: true},
	{name: "restore", title: "a [restore](#backup-and-restore) of a dump", outage: (*deployment.Deployment).DumpAndRestore,
		restores: true},
}

// tickTime says when the tick is due, compared with the event.
type tickTime string

const (
	tickBefore tickTime = "before" // but so late that the event can lose its record
	tickDuring tickTime = "during" // an outage that ends all terms
	tickAfter  tickTime = "after"  // the first grant that follows the event

	// These ticks are due before an outage that ends all terms, but their runs still wait.
	tickInJitter  tickTime = "jitter"
	tickForPermit tickTime = "permit" // simba cron has no permits, so its line waits for its jitter
)

func (t tickTime) isWaiting() bool { return t == tickInJitter || t == tickForPermit }

// replicaFate says what the event means for the replicas.
type replicaFate string

const (
	liveReplicas replicaFate = "live" // they live through it
	newReplicas  replicaFate = "new"  // they end before it, and new ones start after it and the tick
	// longLease is like liveReplicas, with a further process that has a lease of an hour.
	longLease replicaFate = "long"
)

// storyRow is one way in which the story goes.
type storyRow struct {
	store    storyStore
	event    storyEvent
	tick     tickTime
	replicas replicaFate
}

func (r storyRow) String() string {
	return path.Join(r.store.name, r.event.name, string(r.tick), string(r.replicas))
}

func (r storyRow) topology() string {
	if r.event.promotes {
		return r.store.replicated
	}
	return cmp.Or(r.store.single, r.store.replicated)
}

// storyRows returns all combinations, except that a store without a replica has no promotion. Only a
// planned switchover has waiting ticks, a pooler and, on SQL, a long lease.
func storyRows() (rows []storyRow) {
	for _, store := range storyStores {
		for _, event := range storyEvents {
			isSwitchover := event.name == "switchover"
			if event.promotes && store.replicated == "" || store.pooled && !isSwitchover {
				continue
			}
			for _, tick := range []tickTime{tickBefore, tickDuring, tickAfter} {
				rows = append(rows, storyRow{store, event, tick, liveReplicas}, storyRow{store, event, tick, newReplicas})
			}
			if isSwitchover {
				rows = append(rows, storyRow{store, event, tickInJitter, liveReplicas}, storyRow{store, event, tickForPermit, liveReplicas})
			}
			if isSwitchover && store.isSQL() {
				rows = append(rows, storyRow{store, event, tickDuring, longLease})
			}
		}
	}
	return rows
}

// riskyRows run without -story.all, and so in CI.
var riskyRows = []string{
	"sentinel/switchover/during/live", "sentinel/lag/before/new",
	"mariadb/switchover/during/live", "mariadb/lag/before/new", "mariadb/lag/during/new",
	"postgres/switchover/during/live", "postgres/switchover/after/new", "postgres/lag/before/live",
	"postgres/switchover/permit/live", "pgbouncer/switchover/during/long",
	"redis/restart/during/live", "redis/kill/during/new",
	"appendonly/kill/during/new", "appendonly/restore/before/live",
}

func TestRiskyRowsExist(t *testing.T) {
	for _, name := range riskyRows {
		if !slices.ContainsFunc(storyRows(), func(r storyRow) bool { return r.String() == name }) {
			t.Errorf("the story has no row %s", name)
		}
	}
}
