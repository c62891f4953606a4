package postgres

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/drivertest"
	"github.com/simba-go/simba/internal/startup/setting"
	"github.com/simba-go/simba/internal/testkit/servers"
)

// reads returns the calls that write nothing, by their names.
func (s *store) reads() map[string]func() error {
	list := func(q backend.NoteQuery) func() error {
		return func() error { _, err := s.ListNotes(s.Ctx, q); return err }
	}
	return map[string]func() error{
		"ReadNotes":     func() error { _, err := s.ReadNotes(s.Ctx, []string{"key"}); return err },
		"ListNotes":     list(backend.NoteQuery{Limit: 10}),
		"folded list":   list(backend.NoteQuery{Limit: 10, Permanent: true, Fold: ":"}),
		"Inspect":       func() error { _, err := s.Inspect(s.Ctx, []string{"key"}); return err },
		"Inspect all":   func() error { _, err := s.Inspect(s.Ctx, nil); return err },
		"GreatestToken": func() error { _, err := s.GreatestToken(s.Ctx); return err },
		"checkFormat":   func() error { return s.withRetry(s.Ctx, s.checkFormat) },
	}
}

// The proxy imitates one that ignores the hint: it sends the calls of open stores to a real standby,
// which lacks the latest commits.
func TestStandbyDecidesNothing(t *testing.T) {
	t.Parallel()
	primary := ownServer(t)(servers.Postgres())
	url, o := newSchema(t, primary)
	direct := openStore(t, url)
	direct.MustAcquire(direct.OpenSession(time.Hour), "held")
	standby := ownServer(t)(servers.PostgresReplica(primary))
	connect(t, standby).MustExec("SELECT pg_wal_replay_pause()")

	p := drivertest.NewProxy(t, primary.Addr)
	observer, plain := openStore(t, throughProxy(p, o)), openStore(t, throughProxy(p, o))
	config := mustParse(t, throughProxy(p, o))
	config.AfterConnect = func(context.Context, *pgx.Conn) error { return nil } // calls are then batches
	opened, err := New(direct.Ctx, newCallerPool(t, config), o)
	if err != nil {
		t.Fatal(err)
	}
	batched := closeAfter(t, opened)
	sessions := map[*store]string{plain: plain.OpenSession(time.Hour), batched: batched.OpenSession(time.Hour)}
	p.Redirect(standby.Addr)
	p.Cut()

	for s, session := range sessions {
		calls := s.reads()
		// This call writes nothing either, and the standby does not know the session.
		calls["Acquire"] = func() error {
			_, err := s.Acquire(s.Ctx, session, []string{"held", "key"}, backend.AllOrNone)
			return err
		}
		for name, call := range calls {
			if err := call(); !errors.Is(err, ErrReadOnly) || !contains(err, standbyAdvice) || isExpired(err) {
				t.Errorf("%s: got the error %v, want a refusal of the standby", name, err)
			}
		}
	}
	source, err := Open(setting.AllowReadOnly(direct.Ctx), standby.URL+"&simba_schema="+o.Schema)
	if err != nil {
		t.Fatal(err)
	}
	for _, s := range []*store{observer, closeAfter(t, source)} {
		for name, call := range s.reads() {
			if err := call(); err != nil {
				t.Errorf("%s without a session: %v", name, err)
			}
		}
	}

	p.Redirect(primary.Addr)
	for s := range sessions {
		for name, call := range s.reads() {
			if err := call(); err != nil {
				t.Errorf("%s on the primary: %v", name, err)
			}
		}
	}
}

// The check for a standby must not make a read a write.
func TestStandbyCheckUsesNoTransactionID(t *testing.T) {
	conn := connect(t, server.For(t))
	conn.MustExec("BEGIN")
	if n := conn.QueryNumber("SELECT count(*) FROM generate_series(1, 3)" + failOnStandby); n != 3 {
		t.Errorf("got %d of 3 rows", n)
	}
	if id := conn.QueryNumber("SELECT coalesce(txid_current_if_assigned(), 0)"); id != 0 {
		t.Errorf("the transaction has the id %d", id)
	}
}

// The server checks the right to execute a function even in a branch that it does not take.
func TestStandbyCheckNeedsNoRightToTransactionIDs(t *testing.T) {
	t.Parallel()
	db, name := server.For(t), fmt.Sprint("hardened_", schemas.Add(1))
	connect(t, db).MustExec("CREATE DATABASE " + name)
	url := strings.Replace(db.URL, "/postgres?", "/"+name+"?", 1)
	mustMigrate(t, url)
	conn := &testConn{connectURL(t, url), t}
	conn.MustExec(fmt.Sprintf(`CREATE ROLE %[1]s LOGIN; GRANT USAGE ON SCHEMA simba TO %[1]s;
		GRANT ALL ON ALL TABLES IN SCHEMA simba TO %[1]s;
		REVOKE EXECUTE ON FUNCTION txid_current() FROM PUBLIC`, name))
	s := openStore(t, url+"&user="+name)
	s.WantWorking()
	for name, call := range s.reads() {
		if err := call(); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// hintChecker is a pgx.QueryTracer that fails the test if Pgpool-II may send a query to a standby.
type hintChecker struct {
	t      *testing.T
	hinted atomic.Int32
}

func (c *hintChecker) TraceQueryStart(ctx context.Context, _ *pgx.Conn, data pgx.TraceQueryStartData) context.Context {
	if strings.HasPrefix(data.SQL, "/*NO LOAD BALANCE*/") {
		c.hinted.Add(1)
	} else if strings.Contains(data.SQL, "SELECT") {
		c.t.Errorf("this query does not ask for the primary: %.100s", data.SQL)
	}
	if strings.Contains(data.SQL, "SELECT * FROM") && !strings.Contains(data.SQL, "pg_is_in_recovery") {
		c.t.Errorf("with allow_sql_comments, a standby may get this query: %.100s", data.SQL)
	}
	return ctx
}

func (*hintChecker) TraceQueryEnd(context.Context, *pgx.Conn, pgx.TraceQueryEndData) {}

func TestQueriesAskForThePrimary(t *testing.T) {
	t.Parallel()
	url, o := newSchema(t, server.For(t))
	config, checker := mustParse(t, url), &hintChecker{t: t}
	config.ConnConfig.Tracer = checker
	ctx, pool := drivertest.Context(t), newCallerPool(t, config)
	if err := Migrate(ctx, pool, o); err != nil {
		t.Fatal(err)
	}
	opened, err := New(ctx, pool, o)
	if err != nil {
		t.Fatal(err)
	}
	s := closeAfter(t, opened)
	for name, call := range s.reads() {
		if err := call(); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
	s.WantWorking()
	s.wantFinding("notifications", backend.OK, "delivered")
	if checker.hinted.Load() == 0 {
		t.Error("the tracer has seen no query")
	}
}
