package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/test/chaos/deployment"
)

// The scenarios of the matrix are:
//
//   - a killed, moved or silent primary, other silent nodes, and killed calls,
//   - calls that time out without replicas and are repeated, before the primary dies,
//   - short-lived clients, and a restart that only they see,
//   - a restored backup, a restored text dump, and the vendor's default settings for durability and
//     replication,
//   - a store that expired keys have filled, which must serve a new client within two lease
//     durations. On etcd and S3, a refused client must remove the keys, and an operator then lifts
//     the limit. PostgreSQL and SQLite have no limit that a test can set,
//   - a slow link with three times the load that it carries: at least 80% of the best rate is
//     recorded, and calls are normal two lease durations afterwards. The link carries about 40 keys
//     a second, or 16 for a store that takes many requests for a key,
//   - the vendor's backup beside running clients,
//   - a single address, the user's own client, restricted and read-only users, refused credentials,
//     and many names.
//
// The target for a leader is one lease duration of 4 s after the store serves again, plus the time
// for which it withholds leases. A scenario fails if the leader is late by more than a further
// lease duration.

type needs = []deployment.Ability

// All scenarios use TLS and the privileges that the store's manual lists.
var scenarios = []struct {
	name  string
	needs needs
	run   func(s *stage)
}{
	{"LeastPrivileges", nil, leastPrivileges},
	{"ReadOnlyUser", needs{deployment.Reader}, readOnlyUser},
	{"ShortLivedClients", nil, shortLivedClients},
	{"ManyNames", nil, manyNames}, // before any loss, after which its long lease would be withheld
	{"CallsKilled", needs{deployment.KillCalls}, callsKilled},
	{"CredentialsRefused", needs{deployment.Passwords}, credentialsRefused},
	{"PrimaryKilled", needs{deployment.Server}, func(s *stage) { s.begin(s.d.Open); s.losePrimary(killPrimary) }},
	{"RestartBetweenClients", needs{deployment.Server}, restartBetweenClients},
	{"RepeatedCall", needs{deployment.Replicas}, repeatedCall},
	{"Switchover", needs{deployment.Switchover}, func(s *stage) { s.begin(s.d.Open); s.movePrimary() }},
	{"OneAddress", needs{deployment.OneAddress}, func(s *stage) { s.begin(s.d.OpenOneAddress); s.losePrimary(killPrimary) }},
	{"OwnClient", needs{deployment.OwnClient}, ownClient},
	{"PrimarySilent", needs{deployment.Replicas}, func(s *stage) { s.begin(s.d.Open); s.losePrimary(silencePrimary) }},
	{"OtherNodeSilent", needs{deployment.Replicas}, func(s *stage) { s.begin(s.d.Open); s.survive(silenceOther, deployment.Harmless, 0) }},
	{"BackupRestored", nil, func(s *stage) { s.restore(s.d.Backup) }},
	{"DumpRestored", needs{deployment.TextDump}, func(s *stage) { s.restore(s.d.Dump) }},
	{"AllNodesSilent", needs{deployment.Server}, allNodesSilent},
	{"Full", needs{deployment.Limit}, fullStore},
	{"Slow", needs{deployment.SlowLink}, slowStore},
	{"DuringBackup", nil, duringBackup},
}

func TestScenarios(t *testing.T) {
	if *topology == "postgres-patroni" {
		patroniScenarios(t)
		return
	}
	d, err := tryDeployment(t)
	must(t, err)
	for _, scenario := range scenarios {
		t.Run(scenario.name, func(t *testing.T) {
			skipUnless(t, d, scenario.needs...)
			play(t, d, scenario.run)
		})
	}
	t.Run("VendorDefaults", func(t *testing.T) {
		skipUnless(t, d, deployment.Defaults)
		must(t, d.Stop())
		d, err := deployment.StartWithDefaults(t.Context(), *topology)
		must(t, err)
		t.Cleanup(func() { must(t, d.Stop()) })
		play(t, d, vendorDefaults)
	})
}

func skipUnless(t *testing.T, d *deployment.Deployment, abilities ...deployment.Ability) {
	for _, ability := range abilities {
		if reason, lacks := d.Lacks[ability]; lacks {
			t.Skip("does not apply: " + reason)
		}
	}
}

func play(t *testing.T, d *deployment.Deployment, scenario func(*stage)) {
	s := newStage(t, d)
	scenario(s)
	s.audit()
}

func (s *stage) has(ability deployment.Ability) bool { return s.d.Lacks[ability] == "" }

func (s *stage) losePrimary(fault deployment.Fault) {
	s.survive(fault, s.d.PrimaryLost(), s.d.Withholds(stageLease, false))
}

// movePrimary must lose nothing, whatever doctor says about failovers.
func (s *stage) movePrimary() {
	s.survive(switchOver, deployment.Harmless, s.d.Withholds(stageLease, false))
}

func ownClient(s *stage) {
	s.begin(s.d.OpenOwn)
	if s.has(deployment.Switchover) {
		s.movePrimary()
	}
	s.losePrimary(killPrimary)
}

// openDriver opens a store until the scenario ends.
func (s *stage) openDriver(open deployment.Opener) deployment.Store {
	s.Helper()
	store, err := open(s.Context())
	must(s, err)
	s.Cleanup(func() { store.Close() })
	return store
}

// acquire opens a session that wins the names.
func (s *stage) acquire(store backend.Driver, lease time.Duration, names ...string) (session string, leases []backend.Lease) {
	s.Helper()
	grant, err := store.Open(s.Context(), lease, "scenario")
	must(s, err)
	outcomes, err := store.Acquire(s.Context(), grant.Session, names, backend.Each)
	for retries := 0; err != nil && retries < 3; retries++ { // a busy server gives up on a large batch
		s.Log("repeating an acquisition:", err)
		outcomes, err = store.Acquire(s.Context(), grant.Session, names, backend.Each)
	}
	must(s, err)
	for _, o := range outcomes {
		if !o.Won {
			s.Fatalf("a free name was not won: %+v", o)
		}
		leases = append(leases, backend.Lease{Name: o.Name, Token: o.Token})
	}
	return grant.Session, leases
}

// Elections, locks, notes and doctor's checks work.
func leastPrivileges(s *stage) {
	s.begin(s.d.Open)
	store := s.openDriver(s.d.Open)
	session, leases := s.acquire(store, stageLease, "noted")
	kept, held, err := store.(backend.NoteStore).PutNote(s.Context(), session, leases[0], backend.Note{Version: 7})
	if err != nil || !held || kept.Version != 7 {
		s.Errorf("PutNote returned %+v, %t, %v", kept, held, err)
	}
	must(s, store.CloseSession(s.Context(), session))
	if doctor, ok := store.(backend.Diagnoser); ok {
		findings, err := doctor.Diagnose(s.Context())
		must(s, err)
		s.Logf("doctor: %+v", findings)
	}
}

// A user who cannot write sees the leader, as simba status does, and cannot contend.
func readOnlyUser(s *stage) {
	s.begin(s.d.Open)
	store := s.openDriver(s.d.OpenReader)
	for _, names := range [][]string{nil, {leaderName}} {
		for end := time.Now().Add(stagePatience); ; time.Sleep(200 * time.Millisecond) {
			holders, err := store.Inspect(s.Context(), names)
			must(s, err)
			if len(holders) > 0 && holders[0].Name == leaderName && holders[0].Held {
				break
			}
			if time.Now().After(end) {
				s.Fatalf("Inspect(%q) returned %+v; want the leader", names, holders)
			}
		}
	}
	s.failToConnect(s.d.OpenReader)
	ctx, cancel := context.WithTimeout(s.Context(), stagePatience)
	defer cancel()
	if _, err := store.Open(ctx, stageLease, "reader"); !errors.Is(err, backend.ErrPermission) {
		s.Errorf("opening a session as this user: got %v, want ErrPermission", err)
	}
}

// failToConnect returns the error of a new client, which must fail by its deadline.
func (s *stage) failToConnect(open deployment.Opener) error {
	s.Helper()
	begun := time.Now()
	_, disconnect, err := s.connect(open, stageLease)
	switch took := time.Since(begun); {
	case err == nil:
		disconnect()
		s.Error("a new client has opened a session")
	case strings.Contains(err.Error(), deployment.Password):
		s.Errorf("the error shows the password: %v", err)
	case took > stageLease+*slack:
		s.Errorf("opening took %v with a deadline of %v: %v", took, stageLease, err)
	}
	return err
}

// Some processes crash. After that, no process lives as long as a lease, as with cron.
func shortLivedClients(s *stage) {
	const crashes = maxGrowth + 10
	const margin = 8 * time.Second // stores without expiry allow for steps and rounding of the clock
	s.useJobRecords()
	limit := s.countRecords() + min(s.d.Spare, crashes) + maxGrowth
	store := s.openDriver(s.d.Open)
	for i := range crashes {
		s.acquire(store, stageLease, fmt.Sprint("crashed-", i))
	}
	s.records += min(s.d.Spare, crashes) // for the names; the sessions must go
	grant, crashed := s.crash(store, "job")
	for won := false; !won || s.countRecords() > limit; time.Sleep(stageLease / 8) {
		var work time.Duration
		if won { // a process that only fails to lock ends too soon to clean up on a busy machine
			work = stageLease / 2
		}
		token, _ := s.tryOnce("job", work)
		switch took := time.Since(grant.sent); {
		case token != 0 && (took < grant.Remaining || token <= crashed):
			s.Fatalf("got token %d only %v after token %d was granted for %v", token, took, crashed, grant.Remaining)
		case token != 0 && !won:
			won = true
			s.Logf("a later process got the name after %v", took.Round(100*time.Millisecond))
		case !won && took > stageLease+margin+*slack:
			s.Fatalf("the name is still held %v after the crash", took)
		case took > stagePatience:
			s.Fatalf("the records of crashed processes are left after %v", took)
		}
	}
}

// lastRenewal is what a process relied on when it crashed.
type lastRenewal struct {
	backend.Renewal
	sent time.Time
}

// crash acquires a name and closes the store, which leaves its sessions to expire.
func (s *stage) crash(store deployment.Store, name string) (last lastRenewal, token uint64) {
	session, leases := s.acquire(store, stageLease, name)
	sent := time.Now()
	renewal, err := store.Renew(s.Context(), session, 0, true)
	must(s, errors.Join(err, store.Close()))
	return lastRenewal{renewal, sent}, leases[0].Token
}

// tryOnce does what simba lock --timeout 0s does with a command that runs for the time work. It
// returns 0 and the reason if it does not get the name.
func (s *stage) tryOnce(name string, work time.Duration) (token uint64, refusal error) {
	client, disconnect, err := s.connect(s.d.Open, stagePatience)
	must(s, err)
	defer disconnect()
	lock, err := client.TryLock(s.Context(), name)
	if errors.Is(err, simba.ErrNotAcquired) || errors.As(err, new(*backend.WithheldError)) {
		return 0, err
	}
	must(s, err)
	time.Sleep(work)
	return lock.Token(), nil
}

// useJobRecords writes each kind of job record, with a client that ends after that.
func (s *stage) useJobRecords() {
	client, disconnect, err := s.connect(s.d.Open, stagePatience)
	must(s, err)
	defer disconnect()
	for _, kind := range recordKinds {
		must(s, persist(s.Context(), stagePatience, func(ctx context.Context) error { return s.jobs.step(ctx, client, kind) }))
	}
}

func callsKilled(s *stage) {
	s.begin(s.d.Open)
	ctx, cancel := context.WithTimeout(s.Context(), stagePatience)
	defer cancel()
	for hits := 0; hits < 4; time.Sleep(200 * time.Millisecond) {
		killed, err := s.d.KillCalls(ctx)
		must(s, err)
		hits += min(killed, 1)
	}
	must(s, s.recovered(0))
}

// The refusal lasts long enough for sessions to expire, and for client libraries to give up.
func credentialsRefused(s *stage) {
	s.begin(s.d.Open)
	must(s, s.d.Refuse(s.Context(), true))
	over := time.After(2 * stageLease)
	time.Sleep(time.Second) // servers cache their decisions
	s.Log("a new client gets:", s.failToConnect(s.d.Open))
	<-over
	must(s, s.d.Refuse(s.Context(), false))
	must(s, s.recovered(0))
}

func allNodesSilent(s *stage) {
	s.begin(s.d.Open)
	event := deployment.Harmless
	if s.has(deployment.Replicas) {
		event = deployment.Failover // the nodes may take each other for dead
	}
	s.risking(event, func() error {
		err := s.d.WhileSilent(s.Context(), func() error {
			over := time.After(stageLease * 3 / 2)
			s.Log("a new client gets:", s.failToConnect(s.d.Open))
			<-over
			return nil
		})
		if err != nil {
			return err
		}
		return s.recovered(0)
	})
}

// restore restores a backup that has a leader who has left since, and lacks the sessions of the
// clients that run. The job records from before the backup must survive.
func (s *stage) restore(backup func(context.Context) (deployment.Restore, error)) {
	s.begin(s.d.Open)
	var restore deployment.Restore
	must(s, s.jobs.during(backupEvent, func() (err error) {
		restore, err = backup(s.Context())
		return err
	}))
	s.closeClients()
	s.begin(s.d.Open)
	if s.d.RestoresOffline {
		s.closeClients()
	}
	must(s, s.jobs.during(restoreEvent, func() error { return restore(s.Context(), stageLease) }))
	if s.d.RestoresOffline {
		must(s, s.join(s.d.Open, stagePatience))
	}
	must(s, s.recovered(s.d.Withholds(stageLease, true)))
}

// Names that are used once, in batches, leave no more records than the manual allows.
func manyNames(s *stage) {
	s.begin(s.d.Open)
	store := s.openDriver(s.d.Open)
	batch := min(300, max(maxGrowth, s.d.Spare))
	// SQLite keeps the names of the last 100 ms, so its number of records depends on their rate.
	const namesPerSecond = 10_000
	turn := time.Tick(time.Duration(batch) * time.Second / namesPerSecond)
	for used := 0; used < 4*max(batch, s.d.Spare); <-turn {
		names := make([]string, batch)
		for i := range names {
			used++
			names[i] = fmt.Sprint("once-", used)
		}
		session, leases := s.acquire(store, stagePatience, names...)
		must(s, errors.Join(store.Release(s.Context(), session, leases), store.CloseSession(s.Context(), session)))
	}
	s.records += s.d.Spare
}
