//go:build kubernetes

package main

import (
	"context"
	"log/slog"
	"net/http"
	"strconv"
	"sync/atomic"
	"time"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/leaderelection"
	"k8s.io/client-go/tools/leaderelection/resourcelock"
	"k8s.io/klog/v2"
)

func init() { kubernetesPeer = clientGo }

func clientGo(connect func() http.RoundTripper) library {
	klog.SetSlogLogger(slog.New(slog.DiscardHandler))
	return library{"client-go", true, true, func(_ context.Context, o options) (client, error) {
		return client{withElectors(&rest.Config{Host: o.url, Transport: connect()}, o), func() error { return nil }}, nil
	}}
}

var identities atomic.Int64

// withElectors returns a function that locks a name by leading an election of client-go.
func withElectors(config *rest.Config, o options) lockFunc {
	return func(ctx context.Context, name string) (func(context.Context) error, error) {
		// These are the defaults for a lease of 15 s.
		renewDeadline, retryPeriod := o.lease*2/3, min(2*time.Second, o.lease/3)
		lock, err := resourcelock.NewFromKubeconfig(resourcelock.LeasesResourceLock, namespace, name,
			resourcelock.ResourceLockConfig{Identity: "elector-" + strconv.FormatInt(identities.Add(1), 10)}, config, renewDeadline)
		if err != nil {
			return nil, err
		}
		leads := make(chan struct{})
		elector, err := leaderelection.NewLeaderElector(leaderelection.LeaderElectionConfig{
			Lock: lock, LeaseDuration: o.lease, RenewDeadline: renewDeadline, RetryPeriod: retryPeriod, ReleaseOnCancel: true,
			Callbacks: leaderelection.LeaderCallbacks{
				OnStartedLeading: func(context.Context) { close(leads) },
				OnStoppedLeading: func() {},
			},
		})
		if err != nil {
			return nil, err
		}
		electorCtx, stop := context.WithCancel(context.Background())
		ended := make(chan struct{})
		go func() {
			defer close(ended)
			elector.Run(electorCtx)
		}()
		unlock := func(context.Context) error {
			stop()
			<-ended
			return nil
		}
		select {
		case <-leads:
			return unlock, nil
		case <-ctx.Done():
			unlock(ctx)
			return nil, ctx.Err()
		}
	}
}
