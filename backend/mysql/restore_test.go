package mysql

import (
	"path"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba/backend/internal/drivertest"
	"github.com/simba-go/simba/internal/testkit/servers"
	"github.com/simba-go/simba/internal/testkit/testprogram"
)

// clientPrograms returns the dump tool and the client that belong to the servers of the tests.
func clientPrograms(t *testing.T) (dumper, client string) {
	if servers.MySQLChosen() {
		dumper, err := testprogram.Find("mysqldump", testprogram.MySQLClientPackage)
		servers.Check(t, err)
		return dumper, filepath.Join(filepath.Dir(dumper), "mysql")
	}
	dumper = testprogram.Need(t, "mariadb-dump")
	return dumper, testprogram.Sibling(dumper, "mariadb")
}

// runClient runs one of clientPrograms as root, and returns its output.
func runClient(t *testing.T, db *servers.Server, program, input string, args ...string) string {
	t.Helper()
	login := []string{"--no-defaults", "--host=127.0.0.1", "--port=" + strconv.Itoa(db.Port()), "--user=root"}
	cmd := testprogram.Command(program, append(login, args...)...)
	var errors strings.Builder
	cmd.Stdin, cmd.Stderr = strings.NewReader(input), &errors
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s: %v\n%s", program, err, &errors)
	}
	return string(out)
}

// awaitNextSecond returns when the tables and tokens so far are from an earlier second.
func awaitNextSecond(t *testing.T, admin *testConn) {
	now := admin.QueryNumber("SELECT UNIX_TIMESTAMP()")
	drivertest.Eventually(t, "the second is over", func() bool { return admin.QueryNumber("SELECT UNIX_TIMESTAMP()") > now })
}

func TestEachRestoreOfADumpIsALoss(t *testing.T) {
	t.Parallel()
	dumper, client := clientPrograms(t)
	for name, c := range map[string]struct {
		options     string
		toNewServer bool
	}{
		"all databases":       {"--all-databases", true},
		"with the procedures": {"--routines --databases DATABASE", true},
		"over the old tables": {"--databases DATABASE", false},
		"only the rows":       {"--no-create-info --replace --databases DATABASE", false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			db := ownServer(t, "--innodb-file-per-table=1")
			url := newDatabase(t, db)
			database := path.Base(url)
			s := openStore(t, url)
			s.MustAcquire(s.OpenSession(time.Hour), "held")
			options := strings.Fields("--single-transaction " + strings.Replace(c.options, "DATABASE", database, 1))
			dump := runClient(t, db, dumper, "", options...)
			awaitNextSecond(t, connect(t, url))
			if c.toNewServer {
				db = ownServer(t, "--innodb-file-per-table=1")
				url = "mysql://root@" + db.Addr + "/" + database
			}
			runClient(t, db, client, dump)
			mustMigrate(t, url)

			s, admin := openStore(t, url), connect(t, url)
			grant, err := s.Open(s.Ctx, time.Minute, "")
			o := s.TryAcquire(grant.Session, "free")
			if err != nil || grant.SinceLoss == 0 || o.Withheld == 0 || o.Withheld > time.Minute {
				t.Fatalf("got %+v, %v and %+v, want the lease withheld, but not for the session in the dump", grant, err, o)
			}
			const lostAt = "SELECT lost_at FROM simba_origin"
			first := admin.QueryNumber(lostAt)
			awaitNextSecond(t, admin)
			admin.MustExec("OPTIMIZE TABLE simba_session, simba_origin")
			openStore(t, url).OpenSession(time.Minute)
			if second := admin.QueryNumber(lostAt); second != first {
				t.Errorf("a later client has moved the loss from %d to %d", first, second)
			}
		})
	}
}

func TestRebuiltTablesAreNoLoss(t *testing.T) {
	t.Parallel()
	url := newDatabase(t, server.For(t))
	s, admin := openStore(t, url), connect(t, url)
	s.MustAcquire(s.OpenSession(time.Hour), "held")
	awaitNextSecond(t, admin)
	for i, rebuild := range []string{"OPTIMIZE TABLE ?", "ALTER TABLE ? FORCE, ALGORITHM = COPY"} {
		for _, table := range []string{"simba_session", "simba_lease", "simba_floor", "simba_origin"} {
			admin.MustExec(strings.Replace(rebuild, "?", table, 1))
		}
		s.MustAcquire(s.OpenSession(time.Hour), strconv.Itoa(i))
	}
}

// The tables of v0.18 lack the marker. Adding it waits for the end of a backup, and is no loss.
func TestMarkerIsAddedAfterABackup(t *testing.T) {
	t.Parallel()
	url, backup := oldDatabase(t, revision7)
	s := openStore(t, newUser(t, url, "SELECT, INSERT, UPDATE, DELETE, EXECUTE ON *"))
	s.MustAcquire(s.OpenSession(time.Hour), "before")
	backup.MustExec("BEGIN")
	backup.QueryNumber("SELECT version FROM simba_origin, simba_version")
	wantSkipped(t, url, addMarker, "record revision 8")
	s.MustAcquire(s.OpenSession(time.Hour), "during")
	backup.MustExec("COMMIT")
	wantSteps(t, url, addMarker, "record revision 8")
	s.MustAcquire(s.OpenSession(time.Hour), "after")

	backup.MustExec("UPDATE simba_origin SET marker = CONCAT(marker)") // as in a dump
	if o := s.TryAcquire(s.OpenSession(time.Hour), "restored"); o.Withheld == 0 {
		t.Errorf("got %+v, want the lease withheld", o)
	}
}

// The first tables of revision 8 had no marker.
func TestMarkerIsAddedWithoutANewRevision(t *testing.T) {
	t.Parallel()
	url := newDatabase(t, server.For(t))
	connect(t, url).MustExec("ALTER TABLE simba_origin DROP COLUMN marker")
	s := openStore(t, url)
	s.MustAcquire(s.OpenSession(time.Hour), "before")
	wantSteps(t, url, addMarker)
	s.MustAcquire(s.OpenSession(time.Hour), "after")
}

// The procedures are younger than a token, as after the script of an upgrade. A later dump without
// them does not have their age.
func TestRestoreIsNotDatedByOldProcedures(t *testing.T) {
	t.Parallel()
	url := newDatabase(t, server.For(t))
	admin := connect(t, url)
	admin.MustExec("UPDATE simba_floor SET token = 1500000000000000") // in 2017
	awaitNextSecond(t, admin)
	admin.MustExec("ALTER TABLE simba_session FORCE")
	admin.MustExec("UPDATE simba_origin SET marker = CONCAT(marker)")
	restored := admin.QueryNumber("SELECT UNIX_TIMESTAMP() * 1000000")
	openStore(t, url).OpenSession(time.Minute)
	if lostAt := admin.QueryNumber("SELECT lost_at FROM simba_origin"); lostAt < restored {
		t.Errorf("the loss is dated %d, before the restore at %d", lostAt, restored)
	}
}
