package postgres

import (
	"context"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/drivertest"
	"github.com/simba-go/simba/internal/testkit/proxy"
	"github.com/simba-go/simba/internal/testkit/servers"
)

// Each call is interrupted during a statement. The front keeps cancel requests from PgBouncer.
func TestNoCancelRequestReachesAPooler(t *testing.T) {
	t.Parallel()
	db := server.For(t)
	url, _ := newSchema(t, db)
	ignored := strings.Join(slices.Collect(maps.Keys(settings)), ",")
	bouncer := ownServer(t)(servers.PgBouncer(db, "ignore_startup_parameters = "+ignored))

	migrate := func(ctx context.Context, url string) { MigrateURL(ctx, url, backend.MigrateOptions{}) }
	diagnose := func(ctx context.Context, url string) {
		if s, err := Open(ctx, url); err == nil {
			s.Diagnose(ctx)
			s.Close()
		}
	}
	for name, c := range map[string]struct {
		call                  func(ctx context.Context, url string)
		statement, parameters string
		twoHosts              bool
	}{
		"migration":            {call: migrate, statement: "pg_namespace"},
		"test for a pooler":    {call: diagnose, statement: "pg_settings"},
		"pool":                 {call: diagnose, statement: "obj_description"},
		"prefer-standby":       {call: diagnose, statement: "obj_description", parameters: "&target_session_attrs=prefer-standby"},
		"listener":             {call: diagnose, statement: "SELECT pg_catalog.pg_backend_pid()"},
		"choice of a host":     {call: diagnose, statement: "read_only", twoHosts: true},
		"search for primaries": {call: diagnose, statement: "* 1000000)::bigint\n\t\tWHERE NOT", twoHosts: true},
		"target_session_attrs": {call: diagnose, statement: "read_only", parameters: "&target_session_attrs=read-write"},
	} {
		t.Run(name, func(t *testing.T) {
			network, err := proxy.New(bouncer.Addr)
			servers.Check(t, err)
			defer network.Close()
			hold := network.HoldNextRequest(c.statement)
			defer hold.Release()
			f := &front{admit: func(map[string]string) *pgproto3.ErrorResponse { return nil }}
			url := f.start(t, &servers.Server{Addr: network.Addr}, strings.Replace(url, db.Addr, network.Addr, 1))
			if parts, _ := splitURL(url); c.twoHosts {
				url = strings.Replace(url, parts.hosts, parts.hosts+","+db.Addr, 1)
			}

			ctx, cancel := context.WithCancel(drivertest.Context(t))
			defer cancel()
			ended := make(chan struct{})
			go func() {
				defer close(ended)
				c.call(ctx, url+c.parameters)
			}()
			select {
			case <-hold.Caught:
			case <-ended:
				t.Fatal("the call has not sent the statement")
			}
			cancel()
			<-ended
			hold.Release()
			drivertest.Eventually(t, "all connections have ended", func() bool { return f.open.Load() == 0 })
			if n := f.cancels.Load(); n != 0 {
				t.Errorf("the pooler has received %d cancel requests", n)
			}
		})
	}
}
