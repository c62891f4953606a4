package mysql

import (
	"bufio"
	"bytes"
	"io"
	"path"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/testkit/servers"
	"github.com/simba-go/simba/internal/testkit/testprogram"
)

// startDump starts a dump as the user "shop", and returns while it is in the middle of the table
// "orders". finish lets it continue, and returns its errors.
func startDump(t *testing.T, db *servers.Server, args ...string) (finish func() string) {
	login := []string{"--no-defaults", "--host=127.0.0.1", "--port=" + strconv.Itoa(db.Port()), "--user=shop"}
	dump := testprogram.Command(testprogram.Need(t, "mariadb-dump"), append(login, args...)...)
	var errors bytes.Buffer
	dump.Stderr = &errors
	pipe, err := dump.StdoutPipe()
	if err == nil {
		err = dump.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	finish = func() string {
		io.Copy(io.Discard, pipe)
		dump.Wait()
		return errors.String()
	}
	t.Cleanup(func() { dump.Process.Kill() })
	for lines := bufio.NewReader(pipe); ; {
		line, err := lines.ReadString('\n')
		if err != nil {
			t.Fatalf("the dump has ended early: %s", finish())
		}
		if strings.HasPrefix(line, "LOCK TABLES `orders`") {
			return finish
		}
	}
}

func TestBackupOfTheApplication(t *testing.T) {
	t.Parallel()
	testprogram.Need(t, "mariadb-dump")
	db, err := servers.MariaDB()
	servers.Check(t, err)
	t.Cleanup(func() { db.Stop() })
	connect(t, "mysql://root@"+db.Addr+"/mysql").MustExec("CREATE USER shop@'127.0.0.1'")

	for _, c := range []struct {
		name         string
		shared       bool
		option       string
		owned        bool // the backup's user has run the script of the migration
		locks, fails bool
	}{
		{name: "separate", option: "--opt"},
		{name: "separate, with routines", option: "--routines"},
		{name: "shared", shared: true, option: "--opt", locks: true},
		{name: "shared, in a transaction", shared: true, option: "--single-transaction"},
		{name: "shared, with routines", shared: true, option: "--single-transaction --routines", fails: true},
		{name: "shared, with its own routines", shared: true, option: "--single-transaction --routines", owned: true},
	} {
		t.Run(c.name, func(t *testing.T) {
			url := newDatabase(t, db)
			application, finding := url, backend.Warning
			if !c.shared {
				application, finding = emptyDatabase(t, db), backend.OK
			}
			admin := connect(t, application)
			admin.MustExec("CREATE TABLE orders AS SELECT seq, REPEAT('x', 1000) AS note FROM seq_1_to_3000")
			admin.MustExec("GRANT ALL ON " + path.Base(application) + ".* TO shop@'127.0.0.1'")
			if c.owned {
				mustRunScript(t, connect(t, strings.Replace(url, "root@", "shop@", 1)), Script())
			}
			s := openStore(t, url)
			s.WantFinding("backup", finding)
			session := s.OpenSession(time.Hour)
			s.MustAcquire(session, "backup")

			finish := startDump(t, db, append(strings.Fields(c.option), path.Base(application))...)
			_, err := s.Renew(s.Ctx, session, 0, false)
			if c.locks {
				wantError(t, err, ErrLocked)
			}
			if err != nil && !(c.locks && strings.Contains(err.Error(), "--single-transaction")) {
				t.Errorf("a renewal during the dump returned %v", err)
			}
			if errors := finish(); strings.Contains(errors, "SHOW CREATE PROCEDURE") != c.fails || !c.fails && errors != "" {
				t.Errorf("the errors of the dump are %q", errors)
			}
			s.MustRenew(session)
		})
	}
}
