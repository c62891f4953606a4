package switching

import (
	"context"
	"database/sql"
	"net/http"
	"testing"
	"time"

	"github.com/simba-go/simba/examples/internal/badinput"
	"github.com/simba-go/simba/simbatest"
)

func TestBadWorkBlocksNoOtherAccount(t *testing.T) {
	badinput.Test(t, func(t *testing.T, bad func() error) {
		client := simbatest.New(t).Start("a").Client
		badWork := func(context.Context) error { return bad() }
		if err := cleanUpWithSimba(client, badWork); err != nil {
			t.Fatal(err)
		}
		broken, healthy := newBank(t, client), newBank(t, client) // a file of SQLite has only one writer
		broken.settle = func(context.Context, *sql.Tx, string) error { return bad() }
		go broken.request(t.Context(), "1")
		time.Sleep(time.Minute)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if status := healthy.request(ctx, "7"); status != http.StatusOK {
			t.Errorf("got the status %d", status)
		}
	})
}
