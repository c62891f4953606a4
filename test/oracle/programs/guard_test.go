package programs_test

import (
	"context"
	"database/sql"
	"fmt"
	"os"
	"time"

	_ "github.com/jackc/pgx/v5/stdlib"

	"github.com/simba-go/simba/fence/fencesql"
)

// blockedUpdate writes a locked row on a real PostgreSQL, and relies on statement_timeout.
func blockedUpdate(url string) map[string]float64 {
	db := must(sql.Open("pgx", url))
	defer db.Close()
	table := fmt.Sprint("account", os.Getpid())
	must(db.Exec("CREATE TABLE " + table + " AS SELECT 1 AS id, 0 AS n, 7::bigint AS token"))
	defer db.Exec("DROP TABLE " + table)
	batch := must(db.Begin())
	defer batch.Rollback()
	must(batch.Exec("UPDATE " + table + " SET n = 1"))

	impatient := must(sql.Open("pgx", url+"&statement_timeout=1500"))
	defer impatient.Close()
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	guard := fencesql.Column{Dialect: fencesql.PostgreSQL, Table: table, Key: "id", Token: "token"}
	if err := guard.Update(ctx, impatient, 7, 1, "n = 2"); err == nil || ctx.Err() != nil {
		return map[string]float64{"ignored timeouts": 1}
	}
	return map[string]float64{"ignored timeouts": 0}
}
