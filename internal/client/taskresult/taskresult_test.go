package taskresult_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/schedule/jobs"
	"github.com/simba-go/simba/simbatest"
)

func TestProbation(t *testing.T) {
	const s, m = time.Second, time.Minute
	for _, c := range []struct {
		name      string
		failAfter []time.Duration // of each run but the last, which works
		probation time.Duration
	}{
		{"one failure", []time.Duration{10 * m}, 0},
		{"a burst", []time.Duration{10 * m, 0, s, 2 * s}, 0},
		{"repeated failures", []time.Duration{m, m, m}, 2 * m},
		{"minutes apart", []time.Duration{m, 20 * m}, 5 * m},
		{"unrelated failures", []time.Duration{m, 31 * m}, 0},
	} {
		for policy, option := range map[string]simba.RunOption{"Restart": simba.OnFailure(simba.Restart), "StepDown": simba.OnFailure(simba.StepDown)} {
			t.Run(c.name+"/"+policy, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					p := simbatest.New(t).Start("a")
					runs, works := 0, make(chan time.Time, 1)
					_, err := p.Run("outbox", func(ctx context.Context, _ *simba.Term) error {
						if runs++; runs <= len(c.failAfter) {
							time.Sleep(c.failAfter[runs-1])
							return errors.New("no database")
						}
						works <- time.Now()
						<-ctx.Done()
						return nil
					}, option)
					if err != nil {
						t.Fatal(err)
					}
					began := <-works
					stateAfter := func(d time.Duration) jobs.Job {
						time.Sleep(time.Until(began.Add(d)))
						found, err := jobs.Lookup(t.Context(), p.Client, "outbox")
						if err != nil {
							t.Fatal(err)
						}
						return append(found, jobs.Job{})[0]
					}
					if j := stateAfter(4 * s); j.State != jobs.Failed || !j.Began.IsZero() {
						t.Errorf("after the failure: %+v", j)
					}
					if c.probation > 0 {
						if j := stateAfter(c.probation - s); j.State != jobs.Failed || !j.Began.Equal(began.Truncate(time.Millisecond)) {
							t.Errorf("on probation since %v: %+v", began, j)
						}
					}
					if j := stateAfter(c.probation + 11*s); j.NeedsAttention() {
						t.Errorf("after the probation: %+v", j)
					}
				})
			})
		}
	}
}

// Each replica sees a failure only every 44 minutes.
func TestTaskThatFailsOnEachReplicaInTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := simbatest.New(t)
		operator := cluster.Start("operator")
		for _, name := range []string{"a", "b", "c", "d"} {
			_, err := cluster.Start(name).Run("outbox", func(ctx context.Context, _ *simba.Term) error {
				select {
				case <-ctx.Done():
					return nil
				case <-time.After(11 * time.Minute):
					return errors.New("out of memory")
				}
			})
			if err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(48 * time.Minute)
		for range 3 {
			if found, err := jobs.Lookup(t.Context(), operator.Client, "outbox"); err != nil || !found[0].NeedsAttention() {
				t.Errorf("four minutes after a failure: %+v, %v", found, err)
			}
			time.Sleep(11 * time.Minute)
		}
	})
}
