package postgres

import (
	"testing"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/drivertest"
)

func TestPoolOfNew2(t *testing.T) {
	t.Parallel()
	ctx, o := drivertest.Context(t), Options{Schema: "pool_of_new2"}
	p, err := pgxpool.New2(ctx, server.For(t).URL, pgxpool.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer p.Close()
	defer connect(t, server.For(t)).MustExec("DROP SCHEMA IF EXISTS pool_of_new2 CASCADE")
	if err := Migrate(ctx, p, o); err != nil {
		t.Fatal(err)
	}
	_, err = New(ctx, p, o)
	if wantError(t, err, backend.ErrURL); !contains(err, "postgres.Open") {
		t.Errorf("the error names no remedy: %v", err)
	}
}
