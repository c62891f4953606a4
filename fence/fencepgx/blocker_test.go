package fencepgx_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/simba-go/simba/fence"
	"github.com/simba-go/simba/fence/fencepgx"
	"github.com/simba-go/simba/internal/testkit/testprocess"
	"github.com/simba-go/simba/internal/testkit/testtier"
)

// A scene has the accounts 1 to 3, and the logins blue and green, which act as the role app.
type scene struct {
	*testing.T
	pool *pgxpool.Pool
}

func newScene(t *testing.T) scene {
	testtier.Long(t)
	s := scene{t, newPool(t)}
	s.exec(s.pool, `INSERT INTO account (id, balance) VALUES (2, 0), (3, 0);
		CREATE ROLE app; CREATE ROLE blue LOGIN IN ROLE app; CREATE ROLE green LOGIN IN ROLE app;
		GRANT ALL ON account, simba_fence TO app`)
	t.Cleanup(func() { s.exec(s.pool, "DROP OWNED BY app CASCADE; DROP ROLE blue, green, app") })
	return s
}

func (s scene) check(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

func (s scene) exec(db fencepgx.DB, statements string) {
	s.Helper()
	_, err := db.Exec(context.Background(), statements)
	s.check(err)
}

func (s scene) connect(login string) *pgx.Conn {
	config := s.pool.Config().ConnConfig
	config.User = login
	conn, err := pgx.ConnectConfig(s.Context(), config)
	s.check(err)
	s.Cleanup(func() { conn.Close(context.Background()) })
	s.exec(conn, "SET ROLE app; SET lock_timeout = '2min'")
	return conn
}

func (s scene) begin(login string) pgx.Tx {
	tx, err := s.connect(login).Begin(s.Context())
	s.check(err)
	return tx
}

// hold updates an account in a transaction that is immediately idle for too long.
func (s scene) hold(tx pgx.Tx, token uint64, id int) {
	s.Helper()
	column := accounts
	column.IdleTimeout, column.SuccessorOnly = time.Millisecond, true
	s.check(column.Update(s.Context(), tx, token, id, "balance = 1"))
}

func (s scene) write(db fencepgx.DB, token uint64, id int) error {
	return accounts.Update(s.Context(), db, token, id, "balance = 2")
}

func TestServerEnforcesASetIdleTimeout(t *testing.T) {
	s, ctx := newScene(t), t.Context()
	for _, c := range []struct {
		timeout       time.Duration
		successorOnly bool
		want          string
	}{
		{time.Hour, false, "1h"},
		{3 * time.Hour, false, "2h"},
		{time.Hour, true, "2h"},
		{0, false, "2h"},
		{-1, false, "2h"},
	} {
		table, column := fencepgx.Table{IdleTimeout: c.timeout, SuccessorOnly: c.successorOnly}, accounts
		column.IdleTimeout, column.SuccessorOnly = c.timeout, c.successorOnly
		for guard, write := range map[string]func(pgx.Tx) error{
			"Table":  func(tx pgx.Tx) error { return table.Advance(ctx, tx, "ledger", 1) },
			"Column": func(tx pgx.Tx) error { return column.Update(ctx, tx, 1, 1, "balance = 1") },
		} {
			const show = "SHOW idle_in_transaction_session_timeout"
			var within, after string
			tx := s.begin("blue")
			s.exec(tx, "SET idle_in_transaction_session_timeout = '2h'")
			s.check(write(tx))
			s.check(tx.QueryRow(ctx, show).Scan(&within))
			s.check(tx.Commit(ctx))
			s.check(tx.Conn().QueryRow(ctx, show).Scan(&after))
			if within != c.want || after != "2h" {
				t.Errorf("%s, %+v: the limit was %s, and then %s", guard, c, within, after)
			}
		}
	}
	var err error
	testprocess.Eventually(t, "a transaction that is not ended before its function", func() (ran bool) {
		err = fencepgx.Table{IdleTimeout: time.Second}.Do(ctx, s.pool, "ledger", 1, func(pgx.Tx) error {
			ran = true
			s.exec(s.connect("green"), "SELECT FROM simba_fence FOR UPDATE") // no guard sees this wait
			return nil
		})
		return ran
	})
	if err == nil || !strings.Contains(err.Error(), "SuccessorOnly") {
		t.Errorf("got %v, want an error that names SuccessorOnly", err)
	}
}

// slowAnswers is a pgx.QueryTracer that delays each answer, as a distant server would.
type slowAnswers struct{}

func (slowAnswers) TraceQueryStart(ctx context.Context, _ *pgx.Conn, _ pgx.TraceQueryStartData) context.Context {
	return ctx
}

func (slowAnswers) TraceQueryEnd(_ context.Context, _ *pgx.Conn, end pgx.TraceQueryEndData) {
	if end.Err == nil {
		time.Sleep(200 * time.Millisecond)
	}
}

// The server counts the idle time from its answer, which the client receives later.
func TestIdleTimeoutIsExplainedAfterASlowAnswer(t *testing.T) {
	s, ctx := newScene(t), t.Context()
	config := s.pool.Config()
	config.ConnConfig.Tracer = slowAnswers{}
	pool, err := pgxpool.NewWithConfig(ctx, config)
	s.check(err)
	defer pool.Close()
	table := fencepgx.Table{IdleTimeout: time.Second}
	s.check(fencepgx.Table{}.Do(ctx, s.pool, "ledger", 1, func(pgx.Tx) error { return nil }))
	testprocess.Eventually(t, "a transaction that is not ended before its function", func() (ran bool) {
		err = table.Do(ctx, pool, "ledger", 1, func(pgx.Tx) error {
			ran = true
			s.exec(s.pool, "SELECT FROM simba_fence FOR UPDATE") // until the server ends the transaction
			return nil
		})
		return ran
	})
	if err == nil || !strings.Contains(err.Error(), "IdleTimeout") {
		t.Errorf("got %v, want an error that names IdleTimeout", err)
	}
}

func TestGuardEndsOnlyItsBlocker(t *testing.T) {
	const token = 7<<32 + 5
	for name, block := range map[string]func(scene, pgx.Tx){
		"lower token": func(s scene, tx pgx.Tx) { s.hold(tx, 1, 1) },
		"same token":  func(s scene, tx pgx.Tx) { s.hold(tx, token, 1) },
		"two leases": func(s scene, tx pgx.Tx) {
			s.hold(tx, token-10, 1)
			s.hold(tx, token+10, 3)
		},
		"released savepoint": func(s scene, tx pgx.Tx) {
			s.exec(tx, "SAVEPOINT a")
			s.hold(tx, 1, 1)
			s.exec(tx, "RELEASE a")
		},
		"foreign key": func(s scene, tx pgx.Tx) {
			s.exec(s.begin("blue"), "SELECT FROM account WHERE id = 1 FOR KEY SHARE")
			s.hold(tx, 1, 1)
		},
		"unguarded statement": func(s scene, tx pgx.Tx) {
			s.exec(tx, "UPDATE account SET balance = 1 WHERE id = 1")
			s.hold(tx, 1, 3)
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newScene(t)
			bystander, writer := s.begin("blue"), s.begin("blue")
			s.hold(bystander, 1, 2)
			block(s, s.begin("blue"))
			s.check(s.write(writer, token, 1))
			s.check(bystander.Commit(t.Context()))
			var role string
			if s.check(writer.QueryRow(t.Context(), "SELECT current_user").Scan(&role)); role != "app" {
				t.Errorf("the writer continues as %s", role)
			}
		})
	}
}

// A view has no xmax.
func TestBlockerOfAView(t *testing.T) {
	s, ctx := newScene(t), t.Context()
	s.exec(s.pool, "CREATE VIEW shown AS SELECT * FROM account; ALTER VIEW shown OWNER TO app")
	view := accounts
	view.Table, view.IdleTimeout, view.SuccessorOnly = "shown", time.Millisecond, true
	s.check(view.Update(ctx, s.begin("blue"), 1, 1, "balance = 1"))
	s.check(view.Update(ctx, s.connect("blue"), 2, 1, "balance = 2"))
}

// Without xmax, the guard knows only the slot of the row, which the leader's other rows may share.
func TestOwnTransactionInTheSameSlotSurvives(t *testing.T) {
	s := newScene(t)
	s.exec(s.pool, "INSERT INTO account (id, balance) SELECT id, 0 FROM generate_series(100, 1000) id")
	var neighbor int
	const sameSlot = "SELECT max(id) FROM account WHERE hashtext(id::text) & 31 = hashtext('1') & 31"
	s.check(s.pool.QueryRow(t.Context(), sameSlot).Scan(&neighbor))
	bystander, frozen := s.begin("blue"), s.begin("blue")
	s.hold(bystander, 2, neighbor)
	s.exec(frozen, "SAVEPOINT a")
	s.hold(frozen, 1, 1)
	s.exec(frozen, "RELEASE a")
	s.check(s.write(s.begin("blue"), 2, 1))
	s.check(bystander.Commit(t.Context()))
}

func TestTableOfADifferentSchemaIsNoBlocker(t *testing.T) {
	s, ctx := newScene(t), t.Context()
	s.exec(s.pool, "CREATE SCHEMA tenant AUTHORIZATION app")
	table := fencepgx.Table{IdleTimeout: time.Millisecond, SuccessorOnly: true}
	bystander := s.begin("blue")
	s.check(table.Advance(ctx, bystander, "ledger", 1))
	table.Name = "tenant.simba_fence"
	s.check(table.Create(ctx, s.connect("blue")))
	s.check(table.Advance(ctx, s.begin("blue"), "ledger", 1))
	s.check(table.Advance(ctx, s.begin("blue"), "ledger", 2))
	s.check(bystander.Commit(ctx))
}

// All writers wait at the same time, because each takes fence.DefaultIdleTimeout.
func TestDefaultIdleTimeout(t *testing.T) {
	s, ctx := newScene(t), t.Context()
	healthy, lost := s.begin("blue"), s.begin("blue")
	s.check(fencepgx.Table{}.Advance(ctx, healthy, "report", 1))
	s.check(fencepgx.Table{}.Advance(ctx, lost, "ledger", 5))

	hidden, higher, unguarded := s.begin("green"), s.begin("blue"), s.begin("blue")
	s.check(s.write(hidden, 1, 1))
	s.check(s.write(higher, 9, 2))
	s.exec(unguarded, "UPDATE account SET balance = 1 WHERE id = 3")
	results := map[pgx.Tx]chan error{}
	for i, blocker := range []pgx.Tx{hidden, higher, unguarded} {
		conn, result := s.connect("blue"), make(chan error, 1)
		results[blocker] = result
		go func() { result <- s.write(conn, 5, i+1) }()
	}

	if err := (fencepgx.Table{}).Advance(ctx, s.begin("blue"), "ledger", 5); err != nil {
		t.Errorf("behind a lost connection: %v", err)
	}
	for blocker, result := range results {
		want := fmt.Sprintf("backend %d ", blocker.Conn().PgConn().PID())
		if err := <-result; err == nil || errors.Is(err, fence.ErrUnknown) || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want a refusal that names %s", err, want)
		}
	}
	for _, tx := range []pgx.Tx{healthy, hidden, higher, unguarded} {
		s.check(tx.Commit(ctx))
	}
}
