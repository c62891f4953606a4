package redis

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/drivertest"
)

// admin sends a command to the master, as an operator or a different version would.
func (s *store) admin(args ...any) any {
	s.TB.Helper()
	answer, err := s.router.current.Load().calls.Do(s.Ctx, args...).Result()
	if err != nil {
		s.TB.Fatalf("%v: %v", args[0], err)
	}
	return answer
}

// dump returns the serialized keys of the namespace.
func (s *store) dump() map[any]any {
	keys := make(map[any]any)
	for _, key := range s.admin("KEYS", s.key("*")).([]any) {
		keys[key] = s.admin("DUMP", key)
	}
	return keys
}

// oldToken is ahead of the clock, so only a conversion makes tokens continue after it.
const oldToken = 7123456789012345

// format1Store returns a store whose namespace has the keys of format 1, with a live session OLD.
func format1Store(t *testing.T, names int) (s *store, url string) {
	url = namespaceURL(shared.For(t), newNamespace())
	s = openStore(t, url)
	records := []any{"HSET", s.key("names"), "job", fmt.Sprint(uint64(oldToken), " OLD")}
	for i, name := range drivertest.Names(names) {
		records = append(records, name, i+1)
	}
	s.admin(records...)
	s.admin("HSET", s.key("meta"), "format", 1, "run", "a1 b2", "until", 0)
	s.admin("ZADD", s.key("sessions"), time.Now().Add(time.Hour).UnixMicro(), "OLD")
	s.admin("HSET", s.key("about"), "OLD", "15000000 web-3:4711")
	s.admin("HSET", s.key("revisions"), "OLD", 2)
	s.admin("HSET", s.key("held:OLD"), "job", uint64(oldToken))
	s.admin("SADD", s.key("dead"), "GONE")
	s.admin("HSET", s.key("held:GONE"), "job", 5)
	s.admin("HSET", s.key("notes"), "job", "7 20000 looks like a day")
	return s, url
}

// expectRefused checks that a store, a session and a migration all fail with ErrVersion.
func (s *store) expectRefused(t *testing.T, url, advice string) {
	t.Helper()
	before := s.dump()
	_, sessionErr := s.Open(s.Ctx, waitLimit, "")
	_, migrateErr := MigrateURL(s.Ctx, url, backend.MigrateOptions{New: true})
	for _, err := range []error{tryOpen(t, url), sessionErr, migrateErr} {
		if !errors.Is(err, backend.ErrVersion) {
			t.Errorf("got %v, want ErrVersion", err)
		}
	}
	expectError(t, migrateErr, advice)
	if !maps.Equal(s.dump(), before) {
		t.Error("the keys have changed")
	}
}

func TestFormat1WithLiveProcess(t *testing.T) {
	s, url := format1Store(t, 1)
	s.expectRefused(t, url, "stop web-3:4711")
	s.admin("HDEL", s.key("meta"), "format") // as if the process had outlived a restart without data
	s.expectRefused(t, url, "stop web-3:4711")
}

// An interrupted conversion leaves the namespace closed, and concurrent ones complete it.
func TestFormat1IsConverted(t *testing.T) {
	s, url := format1Store(t, 3000)
	s.admin("ZADD", s.key("sessions"), 1, "OLD")
	if cursor, err := s.do(s.Ctx, call{script: convertScript, args: []any{"0", false}}); err != nil || cursor == "0" {
		t.Fatalf("the first step returned %v, %v", cursor, err)
	}
	expectError(t, tryOpen(t, url), "run simba migrate")
	var migrations sync.WaitGroup
	for range 4 {
		migrations.Go(func() {
			if _, err := MigrateURL(s.Ctx, url, backend.MigrateOptions{New: true}); err != nil {
				t.Error(err)
			}
		})
	}
	migrations.Wait()
	if keys := s.admin("KEYS", s.key("*")).([]any); len(keys) != 4 {
		t.Errorf("the keys are %q, want meta, about, leases and notes", keys)
	}
	session := s.OpenSession(waitLimit)
	lease := backend.Lease{Name: "job", Token: s.MustAcquire(session, "job")}
	note, _, err := s.PutNote(s.Ctx, session, lease, backend.Note{})
	if lease.Token <= oldToken || note != (backend.Note{Version: 7, Text: "20000 looks like a day"}) {
		t.Errorf("token %d, note %+v, %v", lease.Token, note, err)
	}
}

// A dry run changes nothing and names the steps of the real run, after which none is left.
func TestMigrateRepairs(t *testing.T) {
	s, url := format1Store(t, 1)
	for _, change := range [][]any{
		{"ZADD", s.key("sessions"), 1, "OLD"},
		{"HDEL", s.key("meta"), "revision", "oldest", "run"},
		{"HDEL", s.key("meta"), "format"},
		{"DEL", s.key("about")},
		{"DEL", s.key("about"), s.key("meta"), s.key("leases"), s.key("notes")},
	} {
		s.admin(change...)
		before := s.dump()
		planned, err1 := MigrateURL(s.Ctx, url, backend.MigrateOptions{DryRun: true, New: true})
		if !maps.Equal(s.dump(), before) {
			t.Errorf("%v: the dry run has changed keys", change)
		}
		done, err2 := MigrateURL(s.Ctx, url, backend.MigrateOptions{New: true})
		left, err3 := MigrateURL(s.Ctx, url, backend.MigrateOptions{New: true})
		if err := errors.Join(err1, err2, err3); err != nil || len(done.Steps) == 0 || !slices.Equal(planned.Steps, done.Steps) || len(left.Steps) > 0 {
			t.Errorf("%v: planned %q, done %q, left %q, %v", change, planned, done, left, err)
		}
	}
}

func TestNewerNamespace(t *testing.T) {
	s := testStore(t)
	url := namespaceURL(shared.For(t), s.namespace)
	s.admin("HSET", s.key("meta"), "revision", 9, "oldest", 1)
	s.OpenSession(waitLimit)
	if got := fmt.Sprint(s.admin("HMGET", s.key("meta"), "format", "revision", "oldest")); got != "[2 9 1]" {
		t.Errorf("the version is %s", got)
	}
	s.admin("HSET", s.key("meta"), "oldest", 2)
	s.expectRefused(t, url, "upgrade this program")
	s.admin("HSET", s.key("meta"), "oldest", 0, "format", 3)
	s.expectRefused(t, url, "upgrade this program")
}

// The first session makes the command fail with which a process of format 1 opens its sessions.
func TestFormat1IsLockedOut(t *testing.T) {
	s := testStore(t)
	s.OpenSession(waitLimit)
	expectError(t, rawClient(t, shared.For(t)).HVals(s.Ctx, s.key("about")).Err(), "WRONGTYPE")
}

func TestMigrationWaits(t *testing.T) {
	t.Parallel()
	server := shared.For(t)
	drivertest.CheckMigrationWaits(t, func() string { return namespaceURL(server, newNamespace()) }, Open, MigrateURL)
}

// The server loses a held lease, and an init container migrates. The holder may still rely on it.
func TestMigrationAfterARestartKeepsWithholding(t *testing.T) {
	server, namespace := startServer(t), newNamespace()
	s := openGranting(t, server, namespace)
	s.MustAcquire(s.OpenSession(time.Hour), "name")
	restart(t, server)
	_, err := MigrateURL(s.Ctx, namespaceURL(server, namespace)+"&max_lease=1h", backend.MigrateOptions{})
	if withheld, ok := errors.AsType[*backend.WithheldError](err); !ok || withheld.For < 59*time.Minute {
		t.Errorf("the migration returned %v, want a WithheldError for an hour", err)
	}
	if o := s.TryAcquire(s.OpenSession(time.Hour), "name"); o.Withheld < 59*time.Minute {
		t.Errorf("got %+v, want the lease withheld for an hour", o)
	}
}

// The time at which a migration has found the namespace empty does not count for a later loss.
func TestEarlierMigrationShortensNoLaterWait(t *testing.T) {
	server, namespace := shared.For(t), newNamespace()
	s := openStore(t, namespaceURL(server, namespace))
	if _, err := MigrateURL(s.Ctx, namespaceURL(server, namespace)+"&max_lease=1ms", backend.MigrateOptions{}); err != nil {
		t.Fatal(err)
	}
	s.admin("HINCRBY", s.key("meta"), "seen", -time.Hour.Microseconds())
	session := s.OpenSession(time.Minute)
	s.MustAcquire(session, "name")
	s.admin("DEL", s.key("leases"))
	if o := s.TryAcquire(session, "other"); o.Withheld == 0 {
		t.Errorf("got %+v, want the lease withheld", o)
	}
}

// A snapshot without sessions may lack later ones.
func TestUsedNamespaceIsNotNew(t *testing.T) {
	server := startServer(t)
	s := openGranting(t, server, newNamespace())
	if err := rawClient(t, server).Save(s.Ctx).Err(); err != nil {
		t.Fatal(err)
	}
	s.MustAcquire(s.OpenSession(time.Hour), "name")
	restart(t, server)
	if err := s.MigrateNew(s.Ctx); !errors.Is(err, ErrInherited) {
		t.Errorf("got %v, want ErrInherited", err)
	}
}
