//go:build !before_90cf8117

package week_test

import (
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend"
)

// make regressions builds this package on older commits too. It sets the tag before_COMMIT on each
// one that lacks COMMIT, so names that the last release lacks belong in a pair of files like this.

const hasLimiters = true

var newLimiter = (*simba.Client).Limiter

func lossWarning(sinceLoss time.Duration) backend.StoreWarning {
	return backend.StoreWarning{Cause: "data", Text: "records may be lost", SinceLoss: sinceLoss}
}
