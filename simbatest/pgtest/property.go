package pgtest

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

// Conn returns a connection for the setup and the properties. It sees what is committed, and gets no
// faults. Do not give it to the service. A query that waits for a lock ends the test, because no
// process can continue meanwhile.
func (d *Database) Conn() *pgx.Conn { return d.server.observer }

// NoRows returns a property that holds while query returns no row. Its error shows the first rows.
func (d *Database) NoRows(query string, args ...any) func() error {
	const maxShown = 5
	args = append([]any{pgx.QueryResultFormats{pgx.TextFormatCode}}, args...)
	return func() error {
		rows, _ := d.Conn().Query(context.Background(), query, args...)
		found, err := pgx.CollectRows(rows, func(row pgx.CollectableRow) (string, error) {
			return describeValues(row.RawValues(), nil, nil), nil
		})
		switch {
		case err != nil:
			d.server.abort(fmt.Errorf("the query %q of a property has failed: %w", oneLine(query), err))
		case len(found) == 0:
			return nil
		case len(found) > maxShown:
			found = append(found[:maxShown], fmt.Sprintf("and %d more", len(found)-maxShown))
		}
		return fmt.Errorf("%s returns %s", oneLine(query), strings.Join(found, ", "))
	}
}

// resetObserver replaces the connection of [Database.Conn], unless the last case has left it idle.
func (s *Server) resetObserver(ctx context.Context) (err error) {
	if s.observer != nil {
		if c := s.observer.PgConn(); !c.IsClosed() && !c.IsBusy() && c.TxStatus() == 'I' {
			return nil
		}
		s.observer.Close(ctx)
	}
	config := s.config.Copy()
	if s.isStrict {
		config = s.proxy.config.Copy()
	}
	dial := config.DialFunc
	config.DialFunc = func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		return newQueuedConn(conn), nil
	}
	config.RuntimeParams["lock_timeout"] = "2s"
	config.Tracer = &propertyGuard{server: s}
	if s.observer, err = pgx.ConnectConfig(ctx, config); err != nil {
		return err
	}
	// After a slow write, pgx may still read in the background. That reader must not wake a
	// goroutine of the bubble.
	return s.observer.PgConn().SyncConn(ctx)
}

// propertyGuard ends the check if the query of a property cannot work. The property might ignore
// that error, or return it as a violation. It also gives each query its virtual time.
type propertyGuard struct {
	server   *Server
	database *Database // of the current case
	query    string    // the current one
}

// TraceQueryStart implements [pgx.QueryTracer].
func (g *propertyGuard) TraceQueryStart(ctx context.Context, conn *pgx.Conn, data pgx.TraceQueryStartData) context.Context {
	g.query = data.SQL
	g.database.commitBefore(data.SQL)
	return g.setClock(ctx, conn)
}

// TraceBatchStart implements [pgx.BatchTracer].
func (g *propertyGuard) TraceBatchStart(ctx context.Context, conn *pgx.Conn, data pgx.TraceBatchStartData) context.Context {
	for _, query := range data.Batch.QueuedQueries {
		g.database.commitBefore(query.SQL)
	}
	return g.setClock(ctx, conn)
}

// TraceBatchQuery implements [pgx.BatchTracer].
func (*propertyGuard) TraceBatchQuery(context.Context, *pgx.Conn, pgx.TraceBatchQueryData) {}

// TraceBatchEnd implements [pgx.BatchTracer].
func (*propertyGuard) TraceBatchEnd(context.Context, *pgx.Conn, pgx.TraceBatchEndData) {}

func (g *propertyGuard) setClock(ctx context.Context, conn *pgx.Conn) context.Context {
	if now := time.Now(); g.server.isVirtual {
		_ = conn.PgConn().Exec(ctx, setClock(now, now)).Close() // after an error, the query fails too
	}
	return ctx
}

// TraceQueryEnd implements [pgx.QueryTracer].
func (g *propertyGuard) TraceQueryEnd(_ context.Context, conn *pgx.Conn, data pgx.TraceQueryEndData) {
	const lockNotAvailable = "55P03"
	if data.Err == nil {
		return
	}
	if conn.IsClosed() {
		g.server.abort(fmt.Errorf("the connection to the server is lost: %w", data.Err))
	}
	if e, ok := errors.AsType[*pgconn.PgError](data.Err); ok && e.Code == lockNotAvailable {
		if g.database.ownCase.IsServiceTurn.Load() {
			g.server.abort(fmt.Errorf("the statement %q of the service waits for a lock through db.Conn(), which stops all processes; "+
				"give that code db.Pool(p) or db.DB(p)", oneLine(g.query)))
		}
		g.server.abort(fmt.Errorf("the query %q of a property waits for a lock of the service, as after LOCK TABLE or TRUNCATE; "+
			"let the property read other tables, or return early while pg_locks shows that lock", oneLine(g.query)))
	}
	g.server.refuseMistake(oneLine(g.query), data.Err)
}
