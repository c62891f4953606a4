package pgtest_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/simba-go/simba/internal/testkit/testtier"
	"github.com/simba-go/simba/simbatest"
	"github.com/simba-go/simba/simbatest/pgtest"
)

// A restoration has a query whose result must be the same at the start of each case.
type restoration struct{ schema, work, state, want string }

func (r restoration) test(t *testing.T) {
	checkBriefly(t, newServer(t, r.schema), func(db *pgtest.Database) simbatest.Spec {
		var got string
		err := db.Conn().QueryRow(context.Background(), r.state).Scan(&got)
		if err == nil && got != r.want {
			err = fmt.Errorf("the case began with %q, want %q", got, r.want)
		}
		return simbatest.Spec{Start: execute(db, r.work), Always: func() error { return err }}
	})
}

const (
	accounts = `CREATE TABLE accounts (id int PRIMARY KEY, balance int); INSERT INTO accounts VALUES (1, 0);`
	deposit  = `UPDATE accounts SET balance = balance + 1 WHERE id = 1;`
	balance  = `SELECT balance::text FROM accounts WHERE id = 1`

	outbox = `CREATE TABLE outbox (what text);
		CREATE FUNCTION announce() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN INSERT INTO outbox VALUES (TG_OP); RETURN NULL; END';`
	countOutbox = `SELECT count(*)::text FROM outbox`
)

// An update changes neither the number of rows nor the size of their table.
func TestResetUndoesAnUpdate(t *testing.T) {
	testtier.Core(t)
	restoration{accounts, deposit, balance, "0"}.test(t)
}

var restorations = map[string]restoration{
	"a cached sequence": {
		`CREATE TABLE orders (id bigint GENERATED ALWAYS AS IDENTITY (CACHE 20))`,
		`INSERT INTO orders DEFAULT VALUES`, `INSERT INTO orders DEFAULT VALUES RETURNING id::text`, "1",
	},
	"a cascade to an empty table": {
		outbox + accounts + `CREATE TABLE cards (account int REFERENCES accounts ON DELETE CASCADE);
			CREATE TRIGGER announce AFTER DELETE ON cards FOR EACH STATEMENT EXECUTE FUNCTION announce();
			ALTER TABLE cards ENABLE ALWAYS TRIGGER announce`,
		deposit, `SELECT concat(count(*), (SELECT tgenabled FROM pg_trigger WHERE tgname = 'announce')) FROM outbox`, "0A",
	},
	"a trigger of a partition": {
		outbox + `CREATE TABLE ledger (year int) PARTITION BY LIST (year);
			CREATE TABLE rest PARTITION OF ledger DEFAULT;
			CREATE TRIGGER announce AFTER INSERT OR DELETE ON ledger FOR EACH ROW EXECUTE FUNCTION announce()`,
		`INSERT INTO ledger VALUES (2000); SELECT 1 / count(*) FROM outbox`, countOutbox, "0",
	},
	"rows that are older than their constraints": {
		accounts + `CREATE TABLE owners (id int PRIMARY KEY);
			ALTER TABLE accounts ADD CHECK (balance > 0) NOT VALID, ADD FOREIGN KEY (id) REFERENCES owners NOT VALID`,
		`INSERT INTO owners VALUES (1);` + deposit,
		`SELECT concat(balance, (SELECT count(*) FROM pg_constraint WHERE NOT convalidated)) FROM accounts`, "02",
	},
	"published tables without a key": {
		outbox + `CREATE TABLE versions AS SELECT 1; CREATE PUBLICATION changes FOR ALL TABLES`,
		`INSERT INTO outbox VALUES ('sold')`, countOutbox, "0",
	},
	"a view that reads a younger one": {
		accounts + `CREATE VIEW source AS SELECT sum(balance) FROM accounts;
			CREATE MATERIALIZED VIEW report AS TABLE source;
			CREATE MATERIALIZED VIEW totals AS SELECT sum(balance) FROM accounts;
			CREATE OR REPLACE VIEW source AS TABLE totals`,
		deposit + `REFRESH MATERIALIZED VIEW totals`, `SELECT sum::text FROM report`, "0",
	},
	"large objects": {
		`SELECT lo_from_bytea(100, 'old')`, `SELECT lo_from_bytea(0, 'new'), lo_put(100, 0, 'b')`,
		`SELECT string_agg(encode(lo_get(oid), 'escape'), '') FROM pg_largeobject_metadata`, "old",
	},
	// With a search of the orders for each account, Reset would exceed its time limit.
	"many rows with a foreign key": {
		accounts + `INSERT INTO accounts SELECT generate_series(2, 40000);
			CREATE TABLE orders AS SELECT id FROM accounts;
			ALTER TABLE orders ADD FOREIGN KEY (id) REFERENCES accounts`,
		deposit, `SELECT concat(balance, (SELECT count(*) FROM pg_constraint WHERE contype = 'f' AND convalidated))
			FROM accounts WHERE id = 1`, "01",
	},
}

func TestResetHandlesOrdinarySchemas(t *testing.T) {
	for name, r := range restorations {
		t.Run(name, r.test)
	}
}

// Reset does not restore the tables of extensions.
func TestResetVerifiesItself(t *testing.T) {
	const message = "Reset has not restored accounts"
	check := func(broken string, opts ...pgtest.Option) func(*testing.T) {
		return func(t *testing.T) {
			server := newServer(t, accounts+"ALTER EXTENSION plpgsql ADD TABLE accounts", opts...)
			checkBriefly(t, server, func(db *pgtest.Database) simbatest.Spec {
				return simbatest.Spec{Start: execute(db, deposit), Always: db.NoRows("SELECT FROM accounts WHERE " + broken)}
			})
		}
	}
	t.Run("in the summary", func(t *testing.T) {
		if output := wantPass(t, 1, check("false", pgtest.RealTime())); !strings.Contains(output, message) {
			t.Error(output)
		}
	})
	t.Run("after a failure", func(t *testing.T) {
		wantFailure(t, 1, check("balance > 0", pgtest.RealTime()), "Always is violated", message)
	})
	t.Run("by default", func(t *testing.T) { wantFailure(t, 1, check("false"), message, "RealTime") })
	t.Run("strict", func(t *testing.T) { wantFailure(t, 1, check("false", pgtest.Strict(), pgtest.RealTime()), message) })
}
