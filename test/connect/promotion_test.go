package connect_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend/mysql"
	"github.com/simba-go/simba/internal/testkit/testtier"
)

func TestConnectWaitsForThePromotionOfAnEmptyServer(t *testing.T) {
	testtier.Long(t)
	t.Parallel()
	d := deployMariaDB(t)
	url := d.url(owner, "fresh")
	execute(t, "mysql", d.server.URL, "SET GLOBAL read_only = 1")
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()

	for _, only := range []simba.Option{simba.WithMigration(), simba.WithAwaitStore()} {
		if _, err := simba.Connect(ctx, url, only); !errors.Is(err, mysql.ErrNoSchema) || ctx.Err() != nil {
			t.Fatalf("with one option: got %v, want %v without a wait", err, mysql.ErrNoSchema)
		}
	}

	var l log
	done := make(chan error, 1)
	go func() {
		client, err := simba.Connect(ctx, url, simba.WithMigration(), simba.WithAwaitStore(), l.option())
		if err == nil {
			err = client.Close(ctx)
		}
		done <- err
	}()
	for !strings.Contains(l.String(), "read-only") {
		select {
		case err := <-done:
			t.Fatalf("Connect has returned %v before the promotion", err)
		case <-time.After(10 * time.Millisecond):
		}
	}
	execute(t, "mysql", d.server.URL, "SET GLOBAL read_only = 0")
	check(t, <-done)
}
