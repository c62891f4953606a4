package outside

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/examples/messagestore"
	"github.com/simba-go/simba/sim"
	"github.com/simba-go/simba/sim/swarm"
	"github.com/simba-go/simba/simbatest"
)

func TestStoreInTheSimulator(t *testing.T) {
	config := swarm.Config{Store: func() sim.CustomStore {
		return sim.CustomStore{Actor: messagestore.New(), NoQueues: true, NoNotifications: true}
	}}
	result, err := swarm.Sweep{Seeds: 300, Config: &config}.Run(t.Context(), nil)
	if err != nil || result.Failure != nil {
		t.Fatal(err, result.Failure)
	}
}

func TestAllFeaturesOverMessages(t *testing.T) {
	simbatest.Check(t, func(*rapid.T) simbatest.Spec {
		var done simbatest.KV[bool]
		return simbatest.Spec{
			Store: messagestore.New(),
			Start: func(ctx context.Context, p *simbatest.Process) error {
				work := func(feature string) simba.TaskFunc {
					return func(context.Context, *simba.Term) error { return done.Unfenced(p).Put(feature, true) }
				}
				_, shared := p.Share("group", 2, func(ctx context.Context, _ int, t *simba.Term) error {
					if err := t.SaveCheckpoint(ctx, []byte("offset")); err != nil {
						return err
					}
					return work(t.Name())(ctx, t)
				})
				_, scheduled := p.Schedule("schedule", simba.Rate(20*time.Second), work("schedule"), simba.Durable())
				_, once := p.Once(ctx, "once", "key", work("once"))
				return errors.Join(shared, scheduled, once, p.WithLock(ctx, "lock", work("lock")))
			},
			Eventually: func() error {
				for _, feature := range []string{"group:0", "group:1", "schedule", "once", "lock"} {
					if !done.Value(feature) {
						return fmt.Errorf("%s has not run", feature)
					}
				}
				return nil
			},
		}
	})
}
