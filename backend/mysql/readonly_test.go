package mysql

import (
	"errors"
	"fmt"
	"reflect"
	"testing"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/startup/setting"
	"github.com/simba-go/simba/internal/testkit/servers"
)

func TestQueriesForAReadOnlyServerMatchTheProcedures(t *testing.T) {
	t.Parallel()
	url := newDatabase(t, server.For(t))
	s := openStore(t, url)
	session := s.OpenSession(time.Hour)
	var writes []backend.NoteWrite
	names := []string{"absent"}
	for i := range 20 {
		name := fmt.Sprintf("%c-%d", "aAb"[i%3], i)
		names = append(names, name)
		writes = append(writes, backend.NoteWrite{
			Lease: backend.Lease{Name: name, Token: s.MustAcquire(session, name)},
			Note:  backend.Note{Version: 1, Text: "größe " + name}, Lifetime: time.Duration(i%2) * time.Hour,
		})
	}
	usual := s.Driver.(*Store)
	_, err := usual.WriteNotes(s.Ctx, session, writes)
	servers.Check(t, err)
	source, err := Open(setting.AllowReadOnly(s.Ctx), url)
	servers.Check(t, err)
	defer source.Close()

	byName := func(entries []backend.NoteEntry, err error) map[string]string {
		servers.Check(t, err)
		found := make(map[string]string)
		for _, e := range entries {
			found[e.Name] = fmt.Sprint(e.Note, e.Remaining.Round(time.Hour))
		}
		return found
	}
	read := func(store *Store) []any {
		answers := []any{byName(store.ReadNotes(s.Ctx, names))}
		for _, q := range []backend.NoteQuery{
			{Limit: 100}, {Limit: 3}, {Limit: 3, Cursor: "a-12"}, {Limit: 100, Prefix: "a"}, {Limit: 4, Permanent: true},
		} {
			page, err := store.ListNotes(s.Ctx, q)
			answers = append(answers, byName(page.Entries, err), page.Next)
		}
		return answers
	}
	if got, want := read(source), read(usual); !reflect.DeepEqual(got, want) {
		t.Errorf("got\n%v, want\n%v", got, want)
	}
}

// A writer is admitted if the slots of all readers are free, so that answer must be the primary's.
func TestFormerPrimaryShowsHoldersOnlyToObservers(t *testing.T) {
	t.Parallel()
	db, err := servers.MariaDBOrMySQL()
	servers.Check(t, err)
	t.Cleanup(func() { db.Stop() })
	url := newDatabase(t, db)
	s, observer, admin := openStore(t, url), openStore(t, url), connect(t, url)
	session := s.OpenSession(time.Hour)
	s.MustAcquire(session, "slot")
	admin.MustExec("SET GLOBAL read_only = 1")
	for _, name := range []string{"slot", "absent"} {
		if _, err := s.Inspect(s.Ctx, []string{name}); !errors.Is(err, ErrReadOnly) {
			t.Errorf("%s: got the error %v, want %v", name, err, ErrReadOnly)
		}
	}
	if h := observer.Holder("slot"); h.Session != session {
		t.Errorf("a store without a session got the holder %+v", h)
	}
	admin.MustExec("SET GLOBAL read_only = 0")
	if h := s.Holder("slot"); h.Session != session {
		t.Errorf("got the holder %+v from the primary", h)
	}
}

// read_only does not stop root.
func TestMigrationRefusesAReplicaUntilItIsPromoted(t *testing.T) {
	t.Parallel()
	db := ownServer(t)
	empty, current := emptyDatabase(t, db), newDatabase(t, db)
	admin := connect(t, empty)
	admin.MustExec("SET GLOBAL read_only = 1")

	wantError(t, tryMigrate(t, empty), ErrReadOnly)
	if n := admin.QueryNumber("SELECT COUNT(*) FROM information_schema.tables" + ownTables); n != 0 {
		t.Errorf("the replica has %d tables", n)
	}
	if m, err := MigrateURL(t.Context(), empty, backend.MigrateOptions{DryRun: true}); err != nil || len(m.Steps) == 0 {
		t.Errorf("a dry run: got %v and the error %v", m, err)
	}
	mustMigrate(t, current)

	admin.MustExec("SET GLOBAL read_only = 0")
	mustMigrate(t, empty)
	openStore(t, empty).WantWorking()
}
