package api_test

import (
	"context"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend/memory"
)

func TestHugeArgumentHasShortError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, huge := t.Context(), strings.Repeat("x ", 1<<19)
		c, err := simba.Open(ctx, memory.New())
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close(ctx)
		task := func(context.Context, *simba.Term) error { return nil }
		errOf := func(_ any, err error) error { return err }
		for call, err := range map[string]error{
			"Run":                  errOf(c.Run(huge, nil, nil, simba.OnReturn(99))),
			"Elect":                errOf(c.Elect(huge, simba.Listener{})),
			"Lead":                 c.Lead(ctx, huge, nil),
			"WithLock":             c.WithLock(ctx, huge, nil),
			"Lock":                 errOf(c.Lock(ctx, huge)),
			"LockAll":              errOf(c.LockAll(ctx, slices.Repeat([]string{huge}, 1000)...)),
			"Holders":              errOf(c.Holders(ctx, slices.Repeat([]string{"a b"}, 100_000)...)),
			"Once":                 errOf(c.Once(ctx, huge, huge, nil)),
			"Once with a huge key": errOf(c.Once(ctx, "x", huge, task)),
			"Semaphore":            errOf(c.Semaphore(huge, 0).Acquire(ctx)),
			"Unordered":            errOf(c.Semaphore(huge, 0).Unordered().Acquire(ctx)),
			"RWLock":               errOf(c.RWLock(huge).Lock(ctx)),
			"Schedule":             errOf(c.Schedule(huge, simba.Cron(huge, huge), nil, nil)),
			"Share":                errOf(c.Share(huge, 0, nil)),
			"Share with nil":       errOf(c.Share(huge, 1, nil, nil)),
			"WithLabel":            simba.CheckOptions(simba.WithLabel(huge + "\n\xff")),
		} {
			if err == nil || len(err.Error()) > 2000 {
				t.Errorf("%s: got %.200v, want a short error", call, err)
			}
		}
	})
}
