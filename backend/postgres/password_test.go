package postgres

import (
	"net/url"
	"os"
	"strings"
	"testing"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/drivertest"
	"github.com/simba-go/simba/backend/registry"
	"github.com/simba-go/simba/internal/testkit/servers"
)

func TestPasswordFile(t *testing.T) {
	t.Parallel()
	db, err := servers.Postgres()
	servers.Check(t, err)
	t.Cleanup(func() { db.Stop() })
	address, _ := newSchema(t, db)
	address = strings.Replace(address, "postgres@", "app@", 1) + "&"
	rules := "host all app all scram-sha-256\nhost all all all trust\n"
	if err := os.WriteFile(db.Path("data/pg_hba.conf"), []byte(rules), 0o600); err != nil {
		t.Fatal(err)
	}
	admin := connect(t, db)
	admin.MustExec("CREATE ROLE app LOGIN SUPERUSER; SELECT pg_reload_conf()")
	setPassword := func(password string) { admin.MustExec("ALTER ROLE app PASSWORD '" + password + "'") }

	t.Run("pools", func(t *testing.T) {
		setPassword(drivertest.FirstPassword)
		drivertest.CheckRotation(t, address, func() {
			setPassword(drivertest.SecondPassword)
			admin.MustExec("SELECT pg_terminate_backend(pid, 10000) FROM pg_stat_activity WHERE usename = 'app'")
		})
	})
	for name, direct := range map[string]string{
		"direct":               "postgres://app@" + db.Addr + "/postgres",
		"direct with its file": "postgres://app@" + db.Addr + "/postgres?FILE",
	} {
		t.Run(name, func(t *testing.T) {
			setPassword(drivertest.FirstPassword)
			file, rotate := drivertest.PasswordFile(t)
			direct := url.QueryEscape(strings.Replace(direct, "FILE", file, 1))
			opened, err := registry.Open(drivertest.Context(t), address+file+"&simba_direct="+direct)
			if err != nil {
				t.Fatal(err)
			}
			setPassword(drivertest.SecondPassword)
			rotate()
			closeAfter(t, opened.(*Store)).WantFinding("notifications", backend.OK)
		})
	}
}

func TestErrorsHideUnescapedPasswords(t *testing.T) {
	parse := func(url string) error {
		_, _, err := ParseURL(url)
		return err
	}
	drivertest.CheckUnescapedPasswords(t, parse,
		"postgres://app:PASSWORD@db:5432/app", "postgresql://app:PASSWORD@db?sslmode=disable",
		"postgres://db/app?password=PASSWORD", "postgres://app:PASSWORD@db/app?application_name=a@b&sslrootcert=/missing",
		"postgres://app:1/a?sslrootcert=PASSWORD@db/app")
}

func TestAtSignInAParameterHidesNoOtherError(t *testing.T) {
	for url, want := range map[string]string{
		"postgres://db/a?user=me@corp&sslmode=verify-full&sslrootcert=/missing":      "/missing",
		"postgres://db/a?connect_timeout=soon&user=me@corp":                          "connect_timeout",
		"postgres://db:5432/a?user=me@corp&sslmode=verify-full&sslrootcert=/missing": "/missing",
		"postgres://db:5432/a?sslmode=verify-full&sslrootcert=/missing&user=me@corp": "cannot read a file",
		"postgres://db/a?user=me@corp&password=p&sslrootcert=/missing":               "cannot read a file",
	} {
		if _, _, err := ParseURL(url); !contains(err, want) {
			t.Errorf("%s: got the error %v, want %q", url, err, want)
		}
	}
}
