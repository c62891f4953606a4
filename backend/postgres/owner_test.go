package postgres

import (
	"fmt"
	"strings"
	"testing"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/drivertest"
)

// The test follows the advice of the error and of the manual.
func TestShortLivedLogins(t *testing.T) {
	t.Parallel()
	url, conn := ownDatabase(t)
	role := conn.Config().Database
	exec := func(sql string) { conn.MustExec(strings.ReplaceAll(sql, "shop", role)) }
	as := func(login int, schema string) string {
		return strings.Replace(url, "postgres@", fmt.Sprintf("%s_%d@", role, login), 1) + "&simba_schema=" + schema
	}
	exec(`CREATE ROLE shop; ALTER DATABASE shop OWNER TO shop; CREATE SCHEMA existing AUTHORIZATION shop;
		CREATE USER shop_1 IN ROLE shop; CREATE USER shop_2 IN ROLE shop`)

	for _, schema := range []string{"simba", "existing"} {
		mustMigrate(t, as(1, schema))
		_, notMigrated := MigrateURL(drivertest.Context(t), as(2, schema), backend.MigrateOptions{})
		_, notOpened := Open(drivertest.Context(t), as(2, schema))
		for _, err := range []error{notMigrated, notOpened} {
			if wantError(t, err, ErrPrivilege); !contains(err, role+"_1") || !contains(err, "role=") || !contains(err, "PgBouncer, see docs/backends/postgres.md") {
				t.Errorf("the error lacks the owner or the remedy: %v", err)
			}
		}
	}

	exec("REASSIGN OWNED BY shop_1 TO shop")
	mustMigrate(t, as(1, "by_url")+"&role="+role)
	exec("ALTER ROLE shop_1 SET role = shop")
	mustMigrate(t, as(1, "by_default"))
	exec("DROP OWNED BY shop_1; DROP USER shop_1")
	for _, schema := range []string{"simba", "existing", "by_url", "by_default"} {
		url := as(2, schema) + "&role=" + role
		wantSteps(t, url)
		openStore(t, url).WantWorking()
	}
}
