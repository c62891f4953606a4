package switching

import (
	"context"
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
		go settleWithSimba(t.Context(), client, 1, badWork)
		time.Sleep(time.Minute)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := settleWithSimba(ctx, client, 2, func(context.Context) error { return nil }); err != nil {
			t.Error(err)
		}
	})
}
