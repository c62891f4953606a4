// Package clientgo lets client-go's leader election use a store of Simba instead of objects in Kubernetes. [Lock] is the
// Lock of a leaderelection.LeaderElectionConfig, and the LeaderElectionResourceLockInterface of a manager of
// controller-runtime. The elector works as always; Simba decides who owns the lease.
package clientgo

import (
	"context"
	"fmt"
	"strconv"
	"sync/atomic"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/leaderelection/resourcelock"

	"github.com/simba-go/simba"
)

// Lock is a [resourcelock.Interface] for one elector, which leads only during a term of Simba:
//
//   - Each leadership of the elector has one term. After the loss of a term, the elector cannot acquire the lease again
//     before it has stopped to lead.
//   - The elector stops before the term ends if the store does not answer. For this, the term must always be valid for at
//     least the elector's LeaseDuration, so open the client with [simba.WithLease] and twice that duration, or more on
//     a store that grants less, such as ZooKeeper; the elector's log says how much. As client-go
//     itself, Lock relies on LeaseDuration being at least RenewDeadline + RetryPeriod.
//   - client-go cannot stop an elector at once. It continues for up to RenewDeadline + RetryPeriod if a term ends without
//     notice: the process was suspended, an operator has removed the lease, or the client was closed before the elector had
//     returned. [Lock.Term] tells the truth at any time, and [Lock.Start] stops a manager.
//
// After a release, the next candidate leads at its next try, within 2.2 times RetryPeriod. After a
// crash, it leads when Simba's lease has expired.
type Lock struct {
	client *simba.Client
	name   string
	reads  atomic.Uint64              // number of calls of Get
	lead   atomic.Pointer[leadership] // nil if the elector does not lead
	// elected says that the elector believes it leads. After a pause of the process, that outlasts lead.
	elected atomic.Bool
}

var _ resourcelock.Interface = (*Lock)(nil)

// leadership lasts from the acquisition until the elector releases the lease, or has not renewed it for its LeaseDuration.
// The term may end earlier.
type leadership struct {
	client *simba.Client
	lock   *simba.Lock
	record resourcelock.LeaderElectionRecord // the last one that the elector wrote
	expiry *time.Timer                       // ends the leadership
}

// NewLock returns a lock for the lease of this name. Its identity is the label of the client. The error is a
// [*simba.NameError].
func NewLock(client *simba.Client, name string) (*Lock, error) {
	if err := simba.CheckName(name); err != nil {
		return nil, err
	}
	return &Lock{client: client, name: name}, nil
}

// Term returns the term under which the elector leads, or nil if it does not lead. Pass its context and its token to what the
// leader does. It may have ended: see [simba.Term.Valid].
func (l *Lock) Term() *simba.Term {
	if lead := l.lead.Load(); lead != nil {
		return lead.lock.Term
	}
	return nil
}

// Start makes a Lock a Runnable of controller-runtime: after manager.Add(lock), the manager stops with an error as soon as
// the term ends.
func (l *Lock) Start(ctx context.Context) error {
	t := l.Term()
	if t == nil {
		return fmt.Errorf("simba: the term of %q has ended", l.name)
	}
	select {
	case <-t.Done():
		return context.Cause(t.Context())
	case <-ctx.Done():
		return nil
	}
}

// Get returns who owns the lease now. Simba does not store records, so this one has no LeaderTransitions.
func (l *Lock) Get(ctx context.Context) (*resourcelock.LeaderElectionRecord, []byte, error) {
	record, err := l.read(ctx)
	// An elector compares the bytes with the last ones to judge whether the leader is alive. Simba has judged that already.
	return &record, strconv.AppendUint(nil, l.reads.Add(1), 10), err
}

func (l *Lock) read(ctx context.Context) (record resourcelock.LeaderElectionRecord, err error) {
	if lead := l.lead.Load(); lead != nil {
		if lead.ensureRenewable(lead.record) != nil {
			return record, nil // without a holder, so that the elector's IsLeader returns false
		}
		return lead.record, nil
	}
	holders, err := l.client.Holders(ctx, l.name)
	if err != nil || !holders[0].Held {
		return record, err
	}
	h := holders[0]
	if h.Label == l.Identity() { // another client with the same label, or another lock of this client
		h.Label += " in session " + h.Session
	}
	return resourcelock.LeaderElectionRecord{
		HolderIdentity:       h.Label,
		LeaseDurationSeconds: int(h.Remaining/time.Second) + 1,
		AcquireTime:          metav1.NewTime(time.UnixMicro(int64(h.Token))), // tokens start at the clock
		RenewTime:            metav1.Now(),
	}, nil
}

// Create does the same as Update.
func (l *Lock) Create(ctx context.Context, record resourcelock.LeaderElectionRecord) error {
	return l.Update(ctx, record)
}

// Update acquires or renews the lease, or releases it if the record has no holder. It fails unless the term is valid for the
// LeaseDuration of the record. A renewal does not call the store, because the client renews its session by itself.
//
// After a lost term, it fails until the elector reports "stopped leading", because a timer would
// not survive a freeze of the process. An elector that stops without releasing loses the lease
// after LeaseDuration.
func (l *Lock) Update(ctx context.Context, record resourcelock.LeaderElectionRecord) error {
	lead := l.lead.Load()
	switch {
	case record.HolderIdentity == "":
		return l.release(ctx, lead)
	case lead == nil && l.elected.Load():
		return fmt.Errorf("simba: the term of %q has ended, and the elector must stop before it leads again", l.name)
	case lead == nil:
		return l.acquire(ctx, record)
	}
	if err := lead.ensureRenewable(record); err != nil {
		return err
	}
	if !lead.expiry.Stop() {
		return fmt.Errorf("simba: the elector has renewed %q too late", l.name)
	}
	lead.expiry.Reset(leaseDuration(record))
	lead.record = record
	return nil
}

func (l *Lock) acquire(ctx context.Context, record resourcelock.LeaderElectionRecord) error {
	lock, err := l.client.TryLock(ctx, l.name)
	if err != nil {
		return err
	}
	lead := &leadership{client: l.client, lock: lock, record: record}
	if err := lead.ensureRenewable(record); err != nil {
		lock.Release(ctx) // if ctx ends, the release continues
		return err
	}
	l.lead.Store(lead)
	lead.expiry = time.AfterFunc(leaseDuration(record), func() { l.release(context.Background(), lead) })
	return nil
}

// release ends a leadership, unless it has ended already.
func (l *Lock) release(ctx context.Context, lead *leadership) error {
	if lead == nil || !l.lead.CompareAndSwap(lead, nil) {
		return nil
	}
	return lead.lock.Release(ctx)
}

// ensureRenewable returns an error unless the term is valid for as long as an elector may lead after it has written the record.
func (lead *leadership) ensureRenewable(record resourcelock.LeaderElectionRecord) error {
	duration := leaseDuration(record)
	err := lead.lock.EnsureValid(duration)
	if _, short := err.(*simba.InsufficientTimeError); short {
		s, want := lead.client.SessionSnapshot(), 2*duration
		if 0 < s.Granted && s.Granted < s.Lease {
			want = time.Duration(float64(want) * float64(s.Lease) / float64(s.Granted)).Round(time.Second)
		}
		err = fmt.Errorf("%w for the elector's LeaseDuration; the store grants %v of a lease of %v; unless it has a fault, open the client with simba.WithLease(%v)",
			err, s.Granted.Round(time.Millisecond), s.Lease, want)
	}
	return err
}

func leaseDuration(record resourcelock.LeaderElectionRecord) time.Duration {
	return time.Duration(max(record.LeaseDurationSeconds, 1)) * time.Second
}

// RecordEvent learns from the elector when it starts and stops leading. A type that wraps a Lock
// must pass these calls on.
func (l *Lock) RecordEvent(event string) {
	switch event {
	case "became leader", "resumed leading":
		l.elected.Store(true)
	case "stopped leading":
		l.elected.Store(false)
	}
}

// Identity returns the label of the client.
func (l *Lock) Identity() string { return l.client.Snapshot().Label }

// Describe returns the name of the lease.
func (l *Lock) Describe() string { return l.name }
