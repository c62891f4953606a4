package postgres

import (
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/drivertest"
	"github.com/simba-go/simba/internal/testkit/servers"
)

// The refusals are imitations. The first is that of Amazon RDS Proxy.
func TestRefusedSettings(t *testing.T) {
	t.Parallel()
	db := server.For(t)
	url, _ := newSchema(t, db)
	for _, refusal := range []*pgproto3.ErrorResponse{
		fatal("0A000", "Feature not supported: RDS Proxy currently doesn't support the option statement_timeout."),
		fatal("0A000", "Feature not supported: RDS Proxy currently doesn't support the option jit."),
		fatal("08P01", "unsupported startup parameter: jit"),
		fatal("42704", `unrecognized configuration parameter "jit"`),
		fatal("28000", "login refused because of the parameter lock_timeout"),
		fatal("XX000", "bad startup packet"),
		fatal("", "no"),
	} {
		f := &front{admit: func(parameters map[string]string) *pgproto3.ErrorResponse {
			for name := range settings {
				if parameters[name] != "" {
					return refusal
				}
			}
			return nil
		}}
		s := openStore(t, f.start(t, db, url))
		if s.WantWorking(); s.mainPool.hasTimeouts {
			t.Errorf("%s: the calls would have no timeouts", refusal.Message)
		}
		s.Close()
	}
}

// A second login could lock the account, or take a server that has just started for a pooler.
func TestOtherRefusalsAreTriedOnce(t *testing.T) {
	t.Parallel()
	db := server.For(t)
	for _, refusal := range []*pgproto3.ErrorResponse{
		fatal("28P01", `password authentication failed for user "jit"`),
		fatal("28P01", "Passwort-Authentifizierung fehlgeschlagen"),
		fatal("28000", `role "ajit" does not exist`),
		fatal("08P01", "password authentication failed"),
		fatal("08P01", "SASL authentication failed"),
		fatal("XX000", "md5 authentication failed"),
		fatal("XX000", "Wrong password"),
		fatal("3D000", `database "app" does not exist`),
		fatal("57P03", "the database system is starting up"),
	} {
		f := &front{admit: func(map[string]string) *pgproto3.ErrorResponse { return refusal }}
		_, err := Open(drivertest.Context(t), f.start(t, db, db.URL))
		if !contains(err, refusal.Message) || f.logins.Load() != 1 {
			t.Errorf("%s: got the error %v after %d logins, want 1", refusal.Message, err, f.logins.Load())
		}
	}
}

func TestPoolerIgnoresTheUsersTimeout(t *testing.T) {
	t.Parallel()
	db := server.For(t)
	url, _ := newSchema(t, db)
	bouncer := ownServer(t)(servers.PgBouncer(db, "ignore_startup_parameters = statement_timeout"))
	for _, timeout := range []string{"30000", "30s", "0", milliseconds(Timeout)} {
		s := openStore(t, strings.Replace(url, db.Addr, bouncer.Addr, 1)+"&statement_timeout="+timeout)
		s.WantWorking()
		s.Close()
	}
}

// A new store waits for a full pooler. The refusals imitate those of Supavisor.
func TestFullSupavisor(t *testing.T) {
	t.Parallel()
	db := server.For(t)
	url, _ := newSchema(t, db)
	for message, isFull := range map[string]bool{
		"(EMAXCONNSESSION) max clients reached in session mode - max clients are limited to pool_size: 3": true,
		"(EMAXCONN) max client connections reached, limit: 200":                                           true,
		"MaxClientsInSessionMode: max clients reached":                                                    true,
		"Max client connections reached":                                                                  true,
		"Tenant or user not found":                                                                        false,
	} {
		var refusals atomic.Int32
		f := &front{admit: func(map[string]string) *pgproto3.ErrorResponse {
			if refusals.Add(1) <= 2 {
				return fatal("XX000", message)
			}
			return nil
		}}
		s, err := Open(drivertest.Context(t), f.start(t, db, url))
		if isFull != (err == nil) {
			t.Errorf("%s: got the error %v", message, err)
		}
		if err == nil {
			s.Close()
		}
	}
}

// PostgreSQL imitates CockroachDB, which lacks a function and announces its own version.
func TestMigrationOnADifferentProduct(t *testing.T) {
	t.Parallel()
	db, name := server.For(t), fmt.Sprint("product_", schemas.Add(1))
	connect(t, db).MustExec("CREATE DATABASE " + name)
	url := strings.Replace(db.URL, "/postgres?", "/"+name+"?", 1)
	(&testConn{connectURL(t, url), t}).MustExec("ALTER FUNCTION pg_catalog.pg_advisory_xact_lock(bigint) RENAME TO absent")
	f := &front{
		admit:  func(map[string]string) *pgproto3.ErrorResponse { return nil },
		status: &pgproto3.ParameterStatus{Name: "crdb_version", Value: "CockroachDB CCL v24.1.0"},
	}
	for url, want := range map[string]string{url: "want PostgreSQL 12", f.start(t, db, url): "the server is CockroachDB"} {
		_, err := MigrateURL(drivertest.Context(t), url, backend.MigrateOptions{})
		if !errors.Is(err, ErrNoSchema) || !contains(err, want) || !contains(err, "pg_advisory_xact_lock") || contains(err, "simba migrate") {
			t.Errorf("got the error %v, want %q", err, want)
		}
	}
}
