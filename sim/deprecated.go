package sim

import (
	"io"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/memory"
	"github.com/simba-go/simba/session"
	"github.com/simba-go/simba/term"
)

// Former names.
//
// Deprecated: Use the names on the right.
const (
	WinNotHeardOf       = ContendedBeforeWinArrived
	StepDownMeetsExpiry = LostDuringHandover
	SuspendedMachine    = SleptPastDeadline
	HandoverCut         = HandoverTimedOut
	CalledFromInside    = ReentrantCall
	ExpiredByBackend    = SessionExpired
	TicksHandedOn       = TicksContinued
	NoteTakenBack       = NoteReverted
)

// Former names.
//
// Deprecated: Use the names on the right.
var (
	DeadlineFirst       = DeadlineBeforeExpiry
	TokensGrow          = TokensIncrease
	EndedIsOver         = EndedIsInvalid
	PassedIsPassed      = PassedDeadlineStays
	NoAttemptUnasked    = NoUnwantedAttempt
	LockOnce            = OneTermPerLock
	ResourceSafe        = NoStaleWrite
	RenewalJudgesBefore = RenewalEndsOlderTerms
	NameIsLed           = NameHasLeader
	CallsComeBack       = CallsReturn
	NoLeaseLeftBehind   = NoUnusedLease
	ConstantCalls       = ConstantCallRate
	TickOnce            = TickRunsOnce
	TickKept            = NoTickLost
	ScheduleGoesOn      = ScheduleRuns
	FreeWhenDone        = FreeAfterReturn
)

// Call is a former name.
//
// Deprecated: Use [CallbackRun].
type Call = CallbackRun

// Host is a former name.
//
// Deprecated: Use [FakeHost].
type Host = FakeHost

// Mood is a former name.
//
// Deprecated: Use [StoreFaults].
type Mood = StoreFaults

// Script is a former name.
//
// Deprecated: Use [UserCode].
type Script = UserCode

// Weather is a former name.
//
// Deprecated: Use [NetworkFaults].
type Weather = NetworkFaults

// Work is a former name.
//
// Deprecated: Use [TaskRun].
type Work = TaskRun

// Quick is a former name.
//
// Deprecated: Use [InstantCallback].
func Quick(t *term.Term, reason term.Reason) CallbackRun { return InstantCallback(t, reason) }

// Calm is a former name.
//
// Deprecated: Use [NoFaults].
func Calm() Chooser { return NoFaults() }

// Diligent is a former name.
//
// Deprecated: Use [RunUntilCancelled].
func Diligent(t *term.Term) TaskRun { return RunUntilCancelled(t) }

// NewHost is a former name.
//
// Deprecated: Use [NewFakeHost].
func NewHost(c *Cluster, name string, code UserCode) *FakeHost { return NewFakeHost(c, name, code) }

// Once is a former name.
//
// Deprecated: Use [ChooserFunc.OneIn].
func (f ChooserFunc) Once(label string, odds int64) bool { return f.OneIn(label, odds) }

// Life is a former name.
//
// Deprecated: Use [Client.Generation].
func (c *Client) Life() int { return c.Generation() }

// View is a former name.
//
// Deprecated: Use [Client.Snapshot].
func (c *Client) View() *session.Snapshot { return c.Snapshot() }

// WorksForEver is a former name.
//
// Deprecated: Use [Client.HasEndlessTask].
func (c *Client) WorksForEver() bool { return c.HasEndlessTask() }

// Configure is a former name.
//
// Deprecated: Use [Cluster.ConfigureStore].
func (c *Cluster) Configure(config memory.Config) { c.ConfigureStore(config) }

// Led is a former name.
//
// Deprecated: Use [Cluster.HasLeader].
func (c *Cluster) Led(name string) func() bool { return c.HasLeader(name) }

// LedBy is a former name.
//
// Deprecated: Use [Cluster.LeaderIs].
func (c *Cluster) LedBy(name string, client *Client) func() bool { return c.LeaderIs(name, client) }

// Tell is a former name.
//
// Deprecated: Use [Cluster.Log].
func (c *Cluster) Tell(f func(Entry)) { c.Log(f) }

// Wall is a former name.
//
// Deprecated: Use [Cluster.StoreWallClock].
func (c *Cluster) Wall(now actor.Instant) uint64 { return c.StoreWallClock(now) }

// Deaf is a former name.
//
// Deprecated: Use [Election.IgnoresCancel].
func (e *Election) Deaf() bool { return e.IgnoresCancel() }

// Look is a former name.
//
// Deprecated: Use [Monitor.ReadTerms].
func (m *Monitor) Look() { m.ReadTerms() }

// Ran is a former name.
//
// Deprecated: Use [Monitor.HasRun].
func (m *Monitor) Ran(name string, token uint64) bool { return m.HasRun(name, token) }

// Unused is a former name.
//
// Deprecated: Use [Monitor.UnusedLeases].
func (m *Monitor) Unused() []backend.Holder { return m.UnusedLeases() }

// Calm is a former name.
//
// Deprecated: Use [Net.ClearFaults].
func (n *Net) Calm() { n.ClearFaults() }

// Neighbour is a former name.
//
// Deprecated: Use [Node.NewSibling].
func (n *Node) Neighbour(name string) *Node { return n.NewSibling(name) }

// Once is a former name.
//
// Deprecated: Use [Recording.OneIn].
func (r *Recording) Once(label string, odds int64) bool { return r.OneIn(label, odds) }

// Scope is a former name.
//
// Deprecated: Use [Recording.SetScope].
func (r *Recording) Scope(phase int, about string) { r.SetScope(phase, about) }

// OnTravel is a former name.
//
// Deprecated: Use [World.OnTransmit].
func (w *World) OnTravel(f func(from, to *Node, msg actor.Message, arrivals []time.Duration)) {
	w.OnTransmit(f)
}

// Once is a former name.
//
// Deprecated: Use [World.OneIn].
func (w *World) Once(label string, odds int64) (yes bool) { return w.OneIn(label, odds) }

// TraceTo is a former name.
//
// Deprecated: Use [World.WriteStepsTo].
func (w *World) TraceTo(out io.Writer) { w.WriteStepsTo(out) }
