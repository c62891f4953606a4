package main

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/simba-go/simba/chaos/deployment"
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
	add := func(name string, inject deployment.Fault) {
		list = append(list, fault{name: name, inject: func(ctx context.Context, r *runner) error {
			return inject(d, ctx, func() error { return r.awaitProgress(ctx, "before the repair") })
		}})
	}
	add("primary killed", killPrimary)
	add("primary suspended", silencePrimary)
	add("other node suspended", silenceOther)
	if _, lacks := d.Lacks[deployment.Switchover]; !lacks {
		add("primary moved", switchOver)
	}
	return list
}
