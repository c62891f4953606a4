package api_test

import (
	"context"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba"
)

func TestWarningsSayThatATickIsLostOnlyIfItIs(t *testing.T) {
	for name, c := range map[string]struct {
		option simba.ScheduleOption
		lost   bool
	}{
		"durable":      {simba.Durable(), true},
		"one attempt":  {simba.Retry(1, time.Second), true},
		"two attempts": {simba.Retry(2, time.Second), false},
	} {
		for _, end := range []string{"deployment", "crash"} {
			t.Run(name+"/"+end, func(t *testing.T) {
				virtualTime(t, func(t *testing.T, env *testEnv) {
					var log logBuffer
					var runs textLog
					start := func() *process {
						p := env.start(simba.WithLogger(log.logger(slog.LevelInfo)))
						must(p.Schedule("n", simba.Rate(time.Hour), func(ctx context.Context, _ *simba.Term) error {
							runs.add("run")
							<-ctx.Done()
							return ctx.Err()
						}, c.option))
						time.Sleep(time.Second)
						return p
					}
					first, _ := start(), start()
					messages := []string{"was interrupted"}
					if end == "crash" {
						first.store.inject(fail)
					} else {
						closeForGood(t, first)
						messages = append(messages, "a handover stopped a run")
					}
					time.Sleep(time.Minute)

					if lost := runs.String() == "run"; lost != c.lost {
						t.Fatalf("got the runs %q", &runs)
					}
					advised := 0
					for line := range strings.Lines(log.String()) {
						if containsAll(line, "level=WARN", "is lost", "Drain", "Retry", "--drain", "--attempts", "--reliable") {
							advised++
						}
					}
					if c.lost && (advised != len(messages) || !containsAll(log.String(), messages...)) || !c.lost && advised > 0 {
						t.Errorf("%d warnings say that the tick is lost:\n%s", advised, &log)
					}
				})
			})
		}
	}
}

func containsAll(text string, parts ...string) bool {
	for _, part := range parts {
		if !strings.Contains(text, part) {
			return false
		}
	}
	return true
}
