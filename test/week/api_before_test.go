//go:build before_90cf8117

package week_test

import (
	"context"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend"
)

const hasLimiters = false

type limiter interface {
	Allow(ctx context.Context, key string) error
	Wait(ctx context.Context, key string) error
}

func newLimiter(*simba.Client, string, int, time.Duration, int) limiter {
	panic("this commit has no limiters")
}

func lossWarning(time.Duration) backend.StoreWarning {
	return backend.StoreWarning{Cause: "data", Text: "records may be lost"}
}
