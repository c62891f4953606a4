package redis

import (
	"slices"
	"testing"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/drivertest"
)

// warnings opens a session, and returns the causes of its warnings.
func (s *store) warnings() (causes []string) {
	s.TB.Helper()
	ctx, warnings := drivertest.WarnContext(s.TB)
	if _, err := s.Open(ctx, waitLimit, ""); err != nil {
		s.TB.Fatal(err)
	}
	for len(warnings) > 0 {
		causes = append(causes, (<-warnings).Cause)
	}
	return causes
}

func TestWarningsOfLostData(t *testing.T) {
	server := startServer(t)
	s := openStore(t, server.URL)
	expect := func(s *store, when string, want ...string) {
		t.Helper()
		if got := s.warnings(); !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", when, got, want)
		}
	}
	expect(s, "at the first use")
	s.endWithholding(rawClient(t, server))
	expect(s, "in normal use")
	s.admin("SAVE")
	restart(t, server)
	expect(openStore(t, server.URL), "a new process after a restart", "data")
	rawClient(t, server).FlushAll(s.Ctx)
	expect(s, "at an emptied server", "data")
}

// A process that starts long after a crash must learn of it, or it would repeat a lost tick.
func TestNewSessionLearnsOfALoss(t *testing.T) {
	server := startServer(t)
	s := openGranting(t, server, newNamespace())
	sinceLoss := func() time.Duration {
		t.Helper()
		grant, err := s.Open(s.Ctx, time.Millisecond, "")
		if err != nil {
			t.Fatal(err)
		}
		return grant.SinceLoss
	}
	session := s.OpenSession(waitLimit)
	s.MustAcquireAll(session, "report")
	s.CloseSession(s.Ctx, session)
	if got := sinceLoss(); got != 0 {
		t.Errorf("before the restart: got %v, want no loss", got)
	}
	s.admin("SAVE")
	began := time.Now()
	restart(t, server)
	drivertest.Eventually(t, "the store answers", func() bool {
		_, err := s.Open(s.Ctx, time.Millisecond, "")
		return err == nil
	})
	noticed := time.Now()
	drivertest.Eventually(t, "the server grants leases", func() bool {
		least, got := time.Since(noticed), sinceLoss()
		if most := time.Since(began); got <= 0 || got < least-time.Millisecond || got > most {
			t.Fatalf("got %v, want %v to %v", got, least, most)
		}
		return !rawClient(t, server).HExists(s.Ctx, s.key("meta"), "withholding").Val()
	})
	if sinceLoss() == 0 {
		t.Error("the loss is forgotten when the server grants leases again")
	}
}

func TestMemorySettingsChange(t *testing.T) {
	s := openGranting(t, startServer(t), newNamespace())
	await := func(cause string) {
		s.server.mu.Lock()
		s.server.readAt = time.Time{} // as if memoryInterval had passed
		s.server.mu.Unlock()
		drivertest.Eventually(t, "the client gets a warning of "+cause, func() bool { return slices.Contains(s.warnings(), cause) })
	}
	s.admin("SETRANGE", "ballast", 40<<20, "x")
	info, _ := s.info(s.Ctx, "memory")
	s.admin("CONFIG", "SET", "maxmemory", infoNumber(info, "used_memory")/100*108)
	await("capacity")
	s.admin("CONFIG", "SET", "maxmemory-policy", "allkeys-lru")
	s.WantFinding("eviction", backend.Problem)
	await("configuration")
}

func TestFullServerCanBeReadAndSwept(t *testing.T) {
	server := startServer(t)
	writer := openGranting(t, server, newNamespace())
	session := writer.OpenSession(waitLimit)
	leases := writer.MustAcquireAll(session, "held", "gone")
	writer.mustWrite(session, permanentNote, leases[0])
	writer.mustWrite(session, deletedNote, leases[1])
	writer.MustRelease(session, "gone", leases[1].Token)
	for _, setting := range []string{"min-replicas-to-write", "maxmemory"} {
		writer.admin("CONFIG", "SET", setting, 1)
		s := openStore(t, namespaceURL(server, writer.namespace))
		if h, e := s.Holder("held"), s.mustRead("held"); h.Session != session || e.Note != permanentNote.Note {
			t.Errorf("with %s: %+v, %+v", setting, h, e)
		}
		writer.admin("CONFIG", "SET", "min-replicas-to-write", 0)
	}
	writer.WantFinding("memory", backend.Warning)
	_, err := writer.ExchangeNotes(writer.Ctx, session, backend.NoteExchange{Writes: []backend.NoteWrite{{Lease: leases[0], Note: timedNote.Note}}, Release: leases[:1]})
	expectError(t, err, "OOM")
	if !writer.Holder("held").Held {
		t.Error("the lease was released without its note")
	}
	if writer.sweepAll(); writer.mustRead("gone").Note.Version != 0 {
		t.Error("the sweep has removed nothing")
	}
}

func TestSurvivalFindings(t *testing.T) {
	s := openGranting(t, startServer(t, "--appendonly", "yes"), newNamespace())
	s.WantFinding("failover", backend.OK)
	for _, step := range []struct {
		setting, value string
		want           backend.Status
	}{
		{"appendfsync", "everysec", backend.Warning},
		{"appendfsync", "always", backend.OK},
		{"no-appendfsync-on-rewrite", "yes", backend.Warning},
		{"no-appendfsync-on-rewrite", "no", backend.OK},
		{"appendonly", "no", backend.Warning},
	} {
		s.admin("CONFIG", "SET", step.setting, step.value)
		s.WantFinding("crash", step.want)
	}
	for replicas, want := range []backend.Status{backend.Warning, backend.Warning, backend.OK} {
		if f := failoverFinding("connected_slaves:2", replicas, inScript); f.Status != want {
			t.Errorf("with replicas=%d: %+v", replicas, f)
		}
	}
}
