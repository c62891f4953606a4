package api_test

import (
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba"
)

const sizeDiffers = `level=ERROR msg="simba: this process joins its group only when`

func TestMemberWithADifferentSizeJoinsWhenTheOthersHaveLeft(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		log := &partitionLog{t: t, runsAt: make(map[int]string)}
		var loud, quiet logBuffer
		a := env.start()
		b := env.start(simba.WithLogger(loud.logger(slog.LevelWarn)))
		c := env.start(simba.WithLogger(quiet.logger(slog.LevelWarn)))
		must(a.Share("jobs", 2, log.task("a")))
		time.Sleep(lease)
		plain := must(b.Share("jobs", 4, log.task("b")))
		planned := must(c.Share("jobs", 4, log.task("c"), simba.AwaitResize()))
		time.Sleep(150 * time.Second)
		var size *simba.GroupSizeError
		if err := plain.Err(); !errors.As(err, &size) || size.Mine != 4 || size.Size != 2 {
			t.Errorf("the error is %v", err)
		}
		if s := planned.Snapshot(); s.State != simba.GroupJoining || !errors.As(s.LastErr, &size) || planned.Err() != nil {
			t.Errorf("with AwaitResize, the snapshot is %+v, and the error %v", s, planned.Err())
		}
		log.expect("before the old member leaves", []int{2, 0, 0}, "a", "b", "c")

		must(0, a.Close(t.Context()))
		time.Sleep(5 * time.Minute)
		log.expect("after the old member has left", []int{0, 2, 2}, "a", "b", "c")
		if err := plain.Err(); err != nil {
			t.Errorf("the error of a member is %v", err)
		}
		if got := loud.String(); strings.Count(got, sizeDiffers) != 3 || !strings.Contains(got, "can run again") {
			t.Errorf("want an error for each minute of the wait, and a line for its end:\n%s", got)
		}
		if got := quiet.String(); got != "" {
			t.Errorf("with AwaitResize, the log has:\n%s", got)
		}
	})
}

func TestOneClientChangesTheSizeOfItsGroup(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		log := &partitionLog{t: t, runsAt: make(map[int]string)}
		p := env.start()
		old := must(p.Share("jobs", 2, log.task("old")))
		time.Sleep(lease)
		must(p.Share("jobs", 3, log.task("new")))
		time.Sleep(lease)
		log.expect("before the old member leaves", []int{2, 0}, "old", "new")
		must(0, old.Leave(t.Context()))
		time.Sleep(interval + 2*time.Second)
		log.expect("after the old member has left", []int{0, 3}, "old", "new")
	})
}

func TestLeaveEndsTheWaitForADifferentSize(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		var log logBuffer
		idle := forEachPartition(returnsAfter(time.Hour, nil))
		must(env.start().Share("jobs", 2, idle))
		time.Sleep(lease)
		g := must(env.start(simba.WithLogger(log.logger(slog.LevelWarn))).Share("jobs", 3, idle))
		time.Sleep(lease)
		must(0, g.Leave(t.Context()))
		time.Sleep(5 * time.Minute)
		if g.Err() != nil || strings.Count(log.String(), sizeDiffers) != 1 {
			t.Errorf("after Leave, the error is %v, and the log has:\n%s", g.Err(), &log)
		}
	})
}
