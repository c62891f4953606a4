package command

import (
	"context"
	"slices"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/cmd/internal/listing"
)

// observeWithPermits is like observe. While the lease is free, it also polls the holders of the
// semaphore or read lock with that name.
func (a *app) observeWithPermits(ctx context.Context, c *connection, name string, changed onChange, failed func(time.Time)) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	stopPolling := func() {}
	defer func() { stopPolling() }()
	leaseChanged := func(at time.Time, h simba.Holder, _ ...simba.Holder) error {
		stopPolling()
		if h.Held {
			return changed(at, h)
		}
		p := &permitPoller{app: a, c: c, vacant: h, changed: changed}
		if err := p.poll(ctx); err != nil {
			return err
		}
		polling, stop := context.WithCancel(ctx)
		stopped := make(chan struct{})
		stopPolling = func() { stop(); <-stopped }
		go func() {
			defer close(stopped)
			if err := p.run(polling); err != nil {
				cancel(err)
			}
		}()
		return nil
	}
	return a.observe(ctx, c, name, leaseChanged, func(at time.Time) { stopPolling(); failed(at) })
}

// permitPoller reports the holders of the permits and read locks of a name whose lease is free.
type permitPoller struct {
	app     *app
	c       *connection
	vacant  simba.Holder
	changed onChange

	last     []simba.Holder
	reported bool
	took     time.Duration // by the last poll
}

// run polls until ctx is done. It fails only if changed does.
func (p *permitPoller) run(ctx context.Context) error {
	const rest = 10 // a store with many leases spends at most a tenth of its time on the lists
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(max(p.app.global.params().RenewInterval/2, rest*p.took)):
		}
		if err := p.poll(ctx); err != nil {
			return err
		}
	}
}

// poll reports the first answer, and then each change. After that answer, it leaves the report of
// an outage to the observer of the lease.
func (p *permitPoller) poll(ctx context.Context) error {
	began := time.Now()
	all, err := queryHolders(ctx, p.c, nil)
	if err != nil {
		if !p.reported && ctx.Err() == nil {
			p.app.logReadError(p.vacant.Name, err)
		}
		return nil
	}
	p.took = time.Since(began)
	isWriter := func(h simba.Holder) bool { return !isSlot(h) } // the observer of the lease reports it
	permits := slices.DeleteFunc(listing.Arrange(all).PermitHolders(p.vacant.Name), isWriter)
	isSame := func(a, b simba.Holder) bool { return a.Name == b.Name && a.Token == b.Token }
	if p.reported && slices.EqualFunc(permits, p.last, isSame) {
		return nil
	}
	p.last, p.reported = permits, true
	return p.changed(time.Now(), p.vacant, permits...)
}
