package schedule_test

import (
	"context"
	"testing"
	"time"

	"github.com/simba-go/simba"
)

// Close comes after 50 s, so the drain ends at 70 s. A batch starts no further item from 55 s on,
// and waits for its workers until the time of the case.
func TestBatchThatStopsEarlyIsRepeatedDespiteItsTimeout(t *testing.T) {
	for name, c := range map[string]struct{ timeout, returns time.Duration }{
		"before both limits":          {minute, 58 * second},
		"after the timeout":           {minute, 65 * second},
		"after the drain":             {time.Hour, 73 * second},
		"the drain, then the timeout": {71 * second, 73 * second},
		"the timeout, then the drain": {minute, 73 * second},
		"both at the same time":       {70 * second, 73 * second},
	} {
		t.Run(name, func(t *testing.T) {
			withLeaders(t, func(l *leaders) {
				batch := func(ctx context.Context) error {
					time.Sleep(55 * second)
					err := simba.CheckHandover(ctx)
					time.Sleep(c.returns - 55*second)
					return err
				}
				opts := []simba.ScheduleOption{simba.Reliable(), simba.RunTimeout(c.timeout)}
				l.deploy(50*second, simba.Rate(24*time.Hour), batch, opts...)
				if err := l.Close(l.t.Context()); err != nil {
					l.t.Fatal(err)
				}
				time.Sleep(2*minute - c.returns)
				l.deploy(time.Hour, simba.Rate(24*time.Hour), succeeds, opts...)
				l.want("00:00 for 00:00 #1, 00:02 for 00:00 #2")
			})
		})
	}
}
