package sim

import (
	"errors"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/memory"
)

// StoreFaults describes the faults of a store that runs. The zero value has none.
type StoreFaults struct {
	// FailOneIn is the odds of an error: one in FailOneIn calls fails before the store
	// has carried it out, and one in FailOneIn after that, so that the caller does not know
	// the outcome. Zero means no errors.
	FailOneIn int64
	// NoteFailOneIn is the odds that a read or write of notes fails before the store has carried it
	// out. Calls without notes still work, so terms last and meet these errors. Zero means never.
	NoteFailOneIn int64
	// AnswerDelay is how long the store delays each answer; nil means no delay.
	AnswerDelay Distribution
	// NoNotifications stops the store's notifications of names that have become free.
	NoNotifications bool
	// NoTokens makes the store notify clients of the names that they get from queues without the tokens, as some stores do.
	NoTokens bool
	// ShortRenewalOneIn is the odds that a renewal promises less than the lease, down to a quarter, as with ZooKeeper. Zero means never.
	ShortRenewalOneIn int64
	// Exchanges makes the store invite Paired releases. It still handles the two requests separately,
	// so either may fail, be lost or come first.
	Exchanges bool
	// BasicNotes makes the store say that it has no extended notes.
	BasicNotes bool
	// NoCounts makes the store say that it does not count the calls of limiters.
	NoCounts bool
}

// ErrStore is the error of a call that fails because of StoreFaults.
var ErrStore = errors.New("sim: injected store fault")

// faultyStore adds the cluster's StoreFaults to the actor of the reference store.
type faultyStore struct {
	store   actor.Behavior
	cluster *Cluster
}

// Receive passes a request to the store, or answers it with an injected error.
func (s *faultyStore) Receive(ctx actor.Context, msg actor.Message) {
	if delayed, ok := msg.(delayedAnswer); ok {
		ctx.Send(delayed.to, delayed.answer)
		return
	}
	if to, answer := s.errorForRequest(msg); answer != nil {
		s.cluster.setMessageScope(msg, to, s.cluster.Store)
		fails := s.injectError("error before") || s.injectNoteError(msg)
		s.cluster.setScope("")
		if fails {
			ctx.Send(to, answer)
			return
		}
	}
	if r, ok := msg.(*backend.AcquireRequest); ok {
		if left := s.cluster.withheld(); left > 0 {
			ctx.Send(r.ReplyTo, s.withhold(ctx, r, left))
			return
		}
	}
	if r, ok := msg.(*backend.CountRequest); ok && !s.cluster.admitsCount(r) {
		return
	}
	if r, ok := msg.(*backend.OpenRequest); ok && s.cluster.MaxLease > 0 {
		shorter := *r
		shorter.Lease = min(r.Lease, s.cluster.MaxLease)
		msg = &shorter
	}
	s.store.Receive(&faultyContext{ctx, s}, msg)
}

// withhold answers an attempt while the store grants no lease.
func (s *faultyStore) withhold(ctx actor.Context, r *backend.AcquireRequest, left time.Duration) *backend.AcquireAnswer {
	expires, known := s.cluster.Model.Expires(r.Session)
	if !known || !ctx.Now().Before(expires) {
		return &backend.AcquireAnswer{ID: r.ID, Err: backend.ErrExpired}
	}
	s.cluster.Monitor.Occurred[GrantsWithheld]++
	outcomes := make([]backend.Outcome, len(r.Names))
	for i, h := range s.cluster.Model.Inspect(ctx.Now(), r.Names) {
		outcomes[i] = backend.Outcome{Name: h.Name, Holder: h}
		if !h.Held {
			outcomes[i].Withheld = left
		}
	}
	return &backend.AcquireAnswer{ID: r.ID, Outcomes: outcomes}
}

func (s *faultyStore) injectError(label string) bool {
	return s.cluster.OneIn(label, s.cluster.StoreFaults.FailOneIn)
}

// errorForRequest returns the answer to a request that fails before the store has carried it
// out, and its receiver. It returns nil for a message that cannot fail.
func (s *faultyStore) errorForRequest(msg actor.Message) (to actor.Ref, answer actor.Message) {
	switch r := msg.(type) {
	case *backend.OpenRequest:
		return r.ReplyTo, &backend.OpenAnswer{ID: r.ID, Err: ErrStore}
	case *backend.RenewRequest:
		return r.ReplyTo, &backend.RenewAnswer{ID: r.ID, Err: ErrStore}
	case *backend.AcquireRequest:
		return r.ReplyTo, &backend.AcquireAnswer{ID: r.ID, Err: ErrStore}
	case *backend.ReleaseRequest:
		return r.ReplyTo, &backend.ReleaseAnswer{ID: r.ID, Err: ErrStore}
	case *backend.CloseRequest:
		return r.ReplyTo, &backend.CloseAnswer{ID: r.ID, Err: ErrStore}
	case *backend.NoteRequest:
		return r.ReplyTo, &backend.NoteAnswer{ID: r.ID, Err: ErrStore}
	case *backend.ReadNotesRequest:
		return r.ReplyTo, &backend.ReadNotesAnswer{ID: r.ID, Err: ErrStore}
	case *backend.ListNotesRequest:
		return r.ReplyTo, &backend.ListNotesAnswer{ID: r.ID, Err: ErrStore}
	case *backend.WriteNotesRequest:
		return r.ReplyTo, &backend.WriteNotesAnswer{ID: r.ID, Err: ErrStore}
	case *backend.SweepNotesRequest:
		return r.ReplyTo, &backend.SweepNotesAnswer{ID: r.ID, Err: ErrStore}
	case *backend.CountRequest:
		return r.ReplyTo, &backend.CountAnswer{ID: r.ID, Err: ErrStore}
	}
	return nil, nil
}

// delayedAnswer is an answer that the store sends late.
type delayedAnswer struct {
	to     actor.Ref
	answer actor.Message
}

// faultyContext adds faults to the answers of the store's actor.
type faultyContext struct {
	actor.Context
	faulty *faultyStore
}

// Send sends an answer, unless a fault changes, delays or drops it.
func (c *faultyContext) Send(to actor.Ref, msg actor.Message) {
	cl := c.faulty.cluster
	cl.Monitor.onStoreAnswer(msg)
	granted, isGranted := msg.(*backend.Granted)
	if _, isFreed := msg.(*backend.Freed); (isFreed || isGranted) && cl.StoreFaults.NoNotifications {
		return
	}
	if isGranted && cl.StoreFaults.NoTokens {
		msg = &backend.Freed{Names: []string{granted.Name}}
	}
	if a, ok := msg.(*backend.OpenAnswer); ok {
		a.Exchanges = cl.StoreFaults.Exchanges
		a.ExtendedNotes = a.ExtendedNotes && !cl.StoreFaults.BasicNotes
		a.Counts = a.Counts && a.ExtendedNotes && !cl.StoreFaults.NoCounts
	}
	cl.setMessageScope(msg, cl.Store, to)
	defer cl.setScope("")
	if a, ok := msg.(*backend.RenewAnswer); ok && a.Err == nil && cl.OneIn("short renewal", cl.StoreFaults.ShortRenewalOneIn) {
		a.Renewal.Remaining -= cl.Draw("shorter renewal", Uniform(0, a.Renewal.Remaining/4*3))
	}
	if failed := errorForAnswer(msg); failed != nil && c.faulty.injectError("error after") {
		cl.Monitor.onAnswerLost(msg)
		msg = failed
	}
	if d := cl.Draw("slow", cl.StoreFaults.AnswerDelay); d > 0 {
		c.After(d, delayedAnswer{to, msg})
		return
	}
	c.Context.Send(to, msg)
}

// errorForAnswer returns the error that replaces an answer, or nil for a notification.
func errorForAnswer(answer actor.Message) actor.Message {
	switch a := answer.(type) {
	case *backend.OpenAnswer:
		return &backend.OpenAnswer{ID: a.ID, Err: ErrStore}
	case *backend.RenewAnswer:
		return &backend.RenewAnswer{ID: a.ID, Err: ErrStore}
	case *backend.AcquireAnswer:
		return &backend.AcquireAnswer{ID: a.ID, Err: ErrStore}
	case *backend.ReleaseAnswer:
		return &backend.ReleaseAnswer{ID: a.ID, Err: ErrStore}
	case *backend.CloseAnswer:
		return &backend.CloseAnswer{ID: a.ID, Err: ErrStore}
	case *backend.NoteAnswer:
		return &backend.NoteAnswer{ID: a.ID, Err: ErrStore}
	case *backend.ReadNotesAnswer:
		return &backend.ReadNotesAnswer{ID: a.ID, Err: ErrStore}
	case *backend.ListNotesAnswer:
		return &backend.ListNotesAnswer{ID: a.ID, Err: ErrStore}
	case *backend.WriteNotesAnswer:
		return &backend.WriteNotesAnswer{ID: a.ID, Err: ErrStore}
	case *backend.SweepNotesAnswer:
		return &backend.SweepNotesAnswer{ID: a.ID, Err: ErrStore}
	case *backend.CountAnswer:
		return &backend.CountAnswer{ID: a.ID, Err: ErrStore}
	}
	return nil
}

// StopStore ends the store's process. The store keeps its data.
func (c *Cluster) StopStore() {
	if c.custom == nil {
		c.Store.Crash()
		return
	}
	c.custom.down = true
	c.logFault(c.Store.name, "crashed", "the store cannot be reached")
}

// RestartStore restarts the store with its data.
func (c *Cluster) RestartStore() {
	c.StopStore()
	c.StartStore()
}

// LoseData restarts the store without its data, like a restart without a disk, or a
// failover to an empty replica. The monitor then accepts that other clients get leases that
// were granted before, unless the store withholds leases. Tokens still grow.
func (c *Cluster) LoseData() {
	c.needReferenceStore("LoseData")
	c.Model.Reset()
	c.keepTokensGrowing()
	c.withholdGrants(c.Withholds)
	c.Monitor.onDataLoss(c.Withholds)
	c.logFault(c.Store.name, "lost", "the store has lost its data")
	c.RestartStore()
}

// RestoreData restarts the store with a copy of its earlier data, like a failover to a replica that lags behind. Leases that were
// granted since are lost, and leases that were released since are back. Tokens still grow.
func (c *Cluster) RestoreData(earlier *memory.Model) {
	c.needReferenceStore("RestoreData")
	c.Model = earlier
	c.keepTokensGrowing()
	c.withholdGrants(false)
	c.Monitor.onRestore(false)
	c.Monitor.Occurred[DataRestored]++
	c.logFault(c.Store.name, "restored", "the store restarts with older data")
	c.RestartStore()
}

// ChangeServer makes the address of the store lead to another server, as after a change of a DNS name, or of the configuration of a
// proxy. All connections break. isNew says that no client has used that server before. Only then it can know that it may lack leases. The
// tokens of the two servers are independent of each other.
func (c *Cluster) ChangeServer(to *memory.Model, isNew bool) {
	c.needReferenceStore("ChangeServer")
	withholds := isNew && c.Withholds
	c.Model = to
	c.withholdGrants(withholds)
	c.Monitor.onServerChanged(withholds)
	c.logFault(c.Store.name, "replaced", "the address of the store leads to another server")
	c.RestartStore()
}

// withholdGrants begins or ends the time in which the store grants no lease.
func (c *Cluster) withholdGrants(on bool) {
	c.withheldUntil = 0
	if on {
		c.withheldUntil = c.Store.Now().Add(c.Params.Lease)
	}
}

// withheld returns for how long the store still grants no lease.
func (c *Cluster) withheld() time.Duration {
	if c.withheldUntil == 0 {
		return 0
	}
	now := c.Store.Now()
	c.withheldUntil = min(c.withheldUntil, now.Add(c.Params.Lease)) // more is left only if the clock was set back
	return max(c.withheldUntil.Sub(now), 0)
}

// SetStoreClock sets the wall clock of the store's host ahead by d, or back if d is negative. A store with a monotonic clock takes
// only its tokens from the wall clock. Another store also decides by it whether sessions have expired: if the clock is set ahead, it
// may end sessions on which clients still rely, and no client can prevent a second leader.
func (c *Cluster) SetStoreClock(d time.Duration, monotonic bool) {
	if c.lostData {
		c.tokenLead += max(-d, 0)
	} else {
		c.setBack += max(-d, 0)
	}
	if monotonic {
		c.tokenLead += d
		return
	}
	c.Store.Jump(d)
	c.Monitor.onStoreClockSet(d)
}

// RemoveLease deletes the lease of name at the store, as an operator can. The client that
// holds it learns of that from its next renewal.
func (c *Cluster) RemoveLease(name string) {
	c.needReferenceStore("RemoveLease")
	if id, _ := c.Model.Recorded(name); id == "" {
		return
	}
	c.Model.Remove(name)
	c.Monitor.onLeaseRemoved(name)
	c.logFault(c.Store.name, "removed", "an operator deletes the lease of %s", name)
}
