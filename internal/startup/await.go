package startup

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/simba-go/simba/internal/redact/hide"
	"github.com/simba-go/simba/internal/wait"
	"github.com/simba-go/simba/internal/wait/backoff"
)

// Timeout limits one attempt to open a store and a session.
const Timeout = 10 * time.Second

// ErrTimeout is the cause with which [Timeout] ends an attempt.
var ErrTimeout = fmt.Errorf("timed out after %v", Timeout)

// The pause between two attempts doubles from minPause to maxPause.
const (
	minPause = 100 * time.Millisecond
	maxPause = time.Second
)

// Retry repeats attempt until its error is nil, shouldRetry refuses the error, or ctx is done. It
// returns the last result.
func Retry[T any](ctx context.Context, attempt func() (T, error), shouldRetry func(error) bool) (T, error) {
	for failures := 0; ; failures++ {
		result, err := attempt()
		if err == nil || ctx.Err() != nil || !shouldRetry(err) {
			return result, err
		}
		// The pause is random, because cron starts all machines at the same time.
		pause := backoff.Pause(minPause, maxPause, failures)
		if !wait.Sleep(ctx, pause/2+rand.N(pause/2)) {
			return result, err
		}
	}
}

// Await is like [Retry] for the errors of an outage, and warns once a minute.
func Await[T any](ctx context.Context, log *slog.Logger, attempt func() (T, error), isOutage func(error) bool) (T, error) {
	var warned time.Time
	return Retry(ctx, attempt, func(err error) bool {
		if !isOutage(err) {
			return false
		}
		if time.Since(warned) >= time.Minute {
			warned = time.Now()
			log.Warn("simba: the store is unavailable; trying again", "err", OneLine(err))
		}
		return true
	})
}

// OneLine returns the text of err as one line, without control characters and Simba's prefix.
func OneLine(err error) string {
	text := strings.TrimPrefix(err.Error(), "simba: ")
	return hide.Controls(strings.Join(strings.FieldsFunc(text, func(r rune) bool { return r == '\n' }), "; "))
}
