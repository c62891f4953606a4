package main

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/simba-go/simba/test/chaos/deployment"
)

// The faults of replicated stores.
var (
	killPrimary    = (*deployment.Deployment).KillPrimary
	silencePrimary = (*deployment.Deployment).SilencePrimary
	silenceOther   = (*deployment.Deployment).SilenceOther
	switchOver     = (*deployment.Deployment).SwitchOver
)

// allReplicated stands for all replicated topologies in the flag -store.
const allReplicated = "replicated"

func storeNames() string {
	return strings.Join(append(slices.Sorted(maps.Keys(stores)), deployment.Replicated()...), ", ")
}

// findStore returns the function that starts a store or a replicated topology.
func findStore(name string) (start func(context.Context) (*store, error), ok bool) {
	if start, ok := stores[name]; ok {
		return start, true
	}
	return func(ctx context.Context) (*store, error) {
		d, err := deployment.Start(ctx, name)
		if err != nil {
			return nil, err
		}
		return &store{url: d.URL, stop: d.Stop, failovers: failovers(d)}, nil
	}, slices.Contains(deployment.Replicated(), name)
}

// failovers returns faults during which the processes must continue without the failed node.
func failovers(d *deployment.Deployment) (list []fault) {
	add := func(name string, event deployment.Event, inject func(context.Context, *runner, func() error) error) {
		list = append(list, fault{name: name, inject: func(ctx context.Context, r *runner) error {
			return r.records.risking(ctx, d, event, func() error {
				return inject(ctx, r, func() error { return r.awaitProgress(ctx, "before the repair") })
			})
		}})
	}
	addFault := func(name string, event deployment.Event, inject deployment.Fault) {
		add(name, event, func(ctx context.Context, _ *runner, recovered func() error) error { return inject(d, ctx, recovered) })
	}
	addFault("primary killed", deployment.Failover, killPrimary)
	addFault("primary suspended", deployment.Failover, silencePrimary)
	addFault("other node suspended", deployment.Harmless, silenceOther)
	if _, lacks := d.Lacks[deployment.Switchover]; !lacks {
		addFault("primary moved", deployment.Harmless, switchOver)
	}
	add("primary cut off and killed", deployment.Failover, func(ctx context.Context, r *runner, recovered func() error) error {
		return d.CutOffPrimary(ctx, func() { time.Sleep(r.lease/2 + random.Duration(r.lease/2)) }, recovered) // calls time out, and are repeated
	})
	return list
}
