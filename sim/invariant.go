package sim

import (
	"fmt"
	"time"
)

// Invariant is a rule that every simulation must keep.
type Invariant struct {
	Number      int    // as in docs/internals/invariants.md and in the mutants
	Name        string // a few words
	Description string // one sentence
}

// The invariants. The monitor checks numbers 1 to 21, 29, 30, 34, 39 and 42 to 51 after each step, and 32
// when a call returns. Package swarm checks the others after all faults have ended.
var (
	OneValidTerm          = Invariant{1, "one valid term", "At most one term of a name is valid at a time, while clock rates stay within the drift."}
	DeadlineBeforeExpiry  = Invariant{2, "deadline before expiry", "A session's local deadline comes before its expiry at the store."}
	TokensIncrease        = Invariant{3, "tokens increase", "The tokens of a name strictly increase over its terms, are above zero, and are fixed within a term."}
	NeverValidAgain       = Invariant{4, "never valid again", "A term's validity never goes from false to true."}
	endedIsInvalid        = Invariant{5, "ended is invalid", "An ended term has no remaining time, and EnsureValid fails."}
	OneReason             = Invariant{6, "one true reason", "Each term ends for exactly one reason, and that reason has occurred."}
	EndBeforeRelease      = Invariant{7, "end before release", "A term has ended before its lease is released."}
	ReleaseOwnLease       = Invariant{8, "release own leases", "A release frees only leases of its own session with its own tokens."}
	expiredIsFinal        = Invariant{9, "expired is final", "An expired session never renews and never acquires."}
	uniqueSessions        = Invariant{10, "unique sessions", "The id of a session is never used twice."}
	noStaleWin            = Invariant{11, "no stale win", "No term comes from an abandoned attempt, from an answer after the deadline, or with a token that was released."}
	passedDeadlineStays   = Invariant{12, "passed deadline stays", "No answer moves a deadline that has passed."}
	oneInFlight           = Invariant{13, "one in flight", "At most one renewal of a session and one attempt for a name are under way."}
	HandoverInOrder       = Invariant{14, "handover in order", "In a handover, the old leader's OnElected and task have returned, or its time is up, before those of the next leader start."}
	OneTask               = Invariant{15, "one task", "An election contends again only after the OnElected and the task of its last term have returned, so two never overlap in one process."}
	PairedCallbacks       = Invariant{16, "paired callbacks", "Callbacks run in pairs and in order, never overlap, and none runs after Stop has returned."}
	NoUnwantedAttempt     = Invariant{17, "no unwanted attempt", "No client attempts a name after Stop or during a cooldown, which counts from the call of StepDown."}
	oneTermPerLock        = Invariant{18, "one term per lock", "A lock never has a second term."}
	noStaleWrite          = Invariant{19, "no stale write", "A resource that checks tokens never accepts a smaller token after a larger one."}
	renewalEndsOlderTerms = Invariant{20, "renewals end older terms", "The answer to a renewal only ends terms that were won before the renewal was sent."}
	ReachableStates       = Invariant{21, "reachable states", "Sessions and elections change their state as their state tables allow, and no actor reports a bug."}
	NameHasLeader         = Invariant{22, "a name has a leader", "With a healthy store and a candidate, a name has a leader within a lease, an attempt period and a round trip."}
	DroppedRenewal        = Invariant{23, "a dropped renewal", "One dropped renewal costs no term."}
	QuickHandover         = Invariant{24, "quick handover", "After a clean Stop, with a store that sends notifications, the next leader begins within a few round trips."}
	CallsReturn           = Invariant{25, "calls return", "Stop, StepDown, Release and Close always return."}
	NoUnusedLease         = Invariant{26, "no unused lease", "A lease that no term uses is released within two renewal rounds of its session."}
	PartitionsOwned       = Invariant{27, "partitions are owned", "Once all faults have ended, each partition of a group has an owner within 4 leases."}
	ConstantCallRate      = Invariant{28, "constant call rate", "The number of renewals does not depend on the number of leases, and the number of attempts only on the number of batches."}
	TickRunsOnce          = Invariant{29, "a tick runs once", "No tick of a durable schedule runs twice, whichever client leads, except as a retry or by request."}
	NoTickLost            = Invariant{30, "no tick is lost", "Each tick of a durable schedule has a run, or a later run covers it, unless its leader was lost between the note of the tick and the run."}
	ScheduleRuns          = Invariant{31, "a schedule runs", "A leader with a schedule starts a run, whatever faults the store and the clocks had."}
	FreeAfterReturn       = Invariant{32, "free after return", "When Stop, StepDown or Release has returned without an error, the lease of that term is free, unless its session has ended."}
	LockIsWon             = Invariant{33, "a lock is won", "Once all faults have ended and holders release their locks, each lock that waits is won, also one for several names."}
	ServedInOrder         = Invariant{34, "served in order", "The store gives a free name to the session that waits longest for it. Without faults, a lock waits no longer than its position in the queue times the longest time held, plus a tenth of a second."}
	FewCallsPerLock       = Invariant{35, "few calls per lock", "Without faults, a release wakes one client, so the number of calls for each lock does not depend on how many wait."}
	NoPlaceLeft           = Invariant{36, "no place left behind", "After a client has given up its locks, its session is in no queue, and the store has no record of names that no session holds."}
	EvenShares            = Invariant{37, "even shares", "Once all faults and the rests after stalls have ended, each member has its share by weight and limit, rounded up or down, within 4 leases."}
	FewMoves              = Invariant{38, "few moves", "Without faults, a partition moves only because members join or leave, and at most 1.2 times as many move as necessary."}
	EventsTellHistory     = Invariant{39, "events tell the history", "Each term has one event at its beginning and one at its end, in order, and the events alone tell at any moment whether an election leads, and with which token."}
	LikeNew               = Invariant{40, "like new", "A client that has given up its names is like one that has just started: no earlier session, term or fault has left a counter, a flag, an entry or a timer behind."}
	LostLeaseNoticed      = Invariant{41, "lost lease noticed", "A term whose lease an operator has deleted ends within 9 renewals, however many leases its session has."}
	pauseAfterFailure     = Invariant{42, "pause after a failure", "After a failed call to open or close a session, to release leases or to write a note, the client waits before the next one, for longer after each failure in a row."}
	oneTimer              = Invariant{43, "one timer", "No actor sets a timer that it has already, with the same message."}
	KeepsRhythm           = Invariant{44, "a schedule keeps its rhythm", "Runs of a schedule begin at its ticks, whatever the time that runs, pauses and handovers take. After a delay, one run covers all ticks that have passed."}
	TrueSnapshots         = Invariant{45, "true snapshots", "The snapshot of each session, election, schedule and group agrees with its messages and events."}
	renewsInTime          = Invariant{46, "renews in time", "After each grant, failed renewal and sleep, a session plans its next renewal early enough, and its end for the deadline."}
	NoNeedlessWait        = Invariant{47, "no needless wait", "A client contends, makes attempts, watches names and ends handovers as soon as it can, and does not leave that to a later retry. A slow store (R72) and the jobs of a set after an outage (R26a) are exceptions."}
	TrueResults           = Invariant{48, "true results", "Each renewal, attempt and release has one event, with its true result and duration. The note of a schedule is reported as failed only if the call has failed."}
	FollowsPolicy         = Invariant{49, "policies are followed", "An election starts its task, pauses, steps down and stops exactly when its user or a policy asks for it."}
	trueAnswers           = Invariant{50, "true answers", "The answers of a lock fit its attempts. Those of the store fit its earlier grants and notes."}
	OrderlyMember         = Invariant{51, "orderly members", "A member of a group starts only its own partitions, while it has a seat, and leaves nothing behind. Members agree on the number of partitions."}
	SuccessIsFinal        = Invariant{52, "success is final", "No key or tick runs after its success was recorded, and a handover without faults records a success."}
	NoFalseSuccess        = Invariant{53, "no false success", "Once returns nil only if a run of the key has succeeded and the store has recorded that."}
	WorkFinishes          = Invariant{54, "work finishes", "Once all faults have ended, each key that is asked for and each tick of a schedule with retries is covered by a successful run."}
	FreshCheckpoint       = Invariant{55, "fresh checkpoint", "A loaded checkpoint is never older than the last confirmed one."}
	RunDrains             = Invariant{56, "a run drains", "With Drain, a handover starts no run, and leaves the current one its context and its renewed lease for exactly that time, unless the term is lost."}
	KeptForItsTime        = Invariant{57, "kept for its time", "A note with a lifetime stays for exactly that time, and its key does not run again during it."}
	GoneStaysGone         = Invariant{58, "gone stays gone", "No late write revives a note that has expired or was deleted. It keeps its version while its name is held, and then leaves the store."}
)

// The invariants of groups, semaphores and read-write locks. The monitor checks 65 and 66 whenever
// a term is handed out, and package swarm checks the others after all faults have ended.
var (
	PartitionsRun       = Invariant{60, "partitions run", "Once all faults have ended, each partition runs that a member with room for it can run."}
	SharesFollowWeights = Invariant{61, "shares follow weights", "Once no task fails, each member runs its share by weight and limit, rounded up or down."}
	PartitionsStay      = Invariant{62, "partitions stay", "A group at rest moves nothing, and neither a crash loop nor a failing task takes the share of a healthy member."}
	NoIdleProcess       = Invariant{63, "no idle process", "Processes that share several small groups run equal numbers of their partitions, within one."}
	BlockerNamed        = Invariant{64, "blockers are named", "If a plain lock keeps partitions from running, a member names its holder."}
	WithinLimit         = Invariant{65, "within the limit", "A semaphore never has more valid permits than the highest limit of their callers, and no slot has two."}
	WriterAlone         = Invariant{66, "a writer is alone", "A valid write lock has no other valid read or write lock at the same time."}
	WaitersServed       = Invariant{67, "waiters are served", "Once all faults have ended, each waiter for a permit, read lock or write lock is served, in order, and as soon as there is room."}
	WaiterNotPassed     = Invariant{68, "no waiter is passed", "Later callers leave the last free permit to a waiting client. Unless they are unordered, they also leave half of all permits."}
)

// The invariants of limiters, which package swarm checks.
var (
	RateHolds = Invariant{69, "the rate holds", "No time has more calls of a key than its rate and its burst allow, if each call may be late by up to a renew interval."}
	TurnsCome = Invariant{70, "turns come", "Once all faults have ended, each waiter of a limiter gets its turn."}
)

// The invariants of what semaphores and limiters do while the store fails.
var (
	FallbacksEnd = Invariant{71, "fallbacks end", "Some time after the last fault, no fallback is in use: no caller gets a local permit or a local turn of a limiter, or hears that the store fails."}
	WithinShare  = Invariant{72, "within the share", "Only callers with OrLocal get local permits and local turns, and no process exceeds its share of them."}
)

// The invariants of the requests of operators. Package swarm checks 80 and 81 when a run starts, and
// the others after all faults have ended.
var (
	PauseHolds      = Invariant{80, "a pause holds", "No run starts in a term that began during a pause, or after its leader has confirmed the pause."}
	RequestRunsOnce = Invariant{81, "a request runs once", "A requested run has no more attempts than a tick, none twice, and none after its result, whichever client leads."}
	RequestsObeyed  = Invariant{82, "requests are obeyed", "Without faults, each stored request takes effect within a renew interval and some round trips, even if its operator has died."}
	CheapListening  = Invariant{83, "cheap listening", "Without requests and new terms, a client reads requests at most once per renew interval, and never if it leads nothing."}
)

// The invariants of sets of schedules, which package swarm checks. [TickRunsOnce] and [NoTickLost]
// also apply to their jobs.
var (
	SetCancelsNoRun = Invariant{90, "a set cancels no run", "No move, edit or removal cancels a run of a set."}
	SetFollowsList  = Invariant{91, "a set follows its list", "Once all faults have ended and the lists agree, each listed job runs in its last version, and the others are marked as removed."}
	SetComesToRest  = Invariant{92, "a set comes to rest", "Then each process leads at most its share of the jobs, even of those that are never idle, and nothing moves any more."}
	EditKeepsTicks  = Invariant{93, "an edit keeps its ticks", "A tick of the old times runs exactly if it was due before the edit."}
	RunsWithinLimit = Invariant{94, "runs within the limit", "Schedules that share a limit never have more runs under valid terms than it allows."}
)

// onlyHangsStall is the invariant of the watchdog. The others also apply to work that has stalled.
var onlyHangsStall = Invariant{95, "only hangs stall", "A watchdog expires if its run hangs under a term that was not lost, never before its time, and not because of a pause."}

// Invariants returns all invariants.
func Invariants() []Invariant {
	return []Invariant{
		OneValidTerm, DeadlineBeforeExpiry, TokensIncrease, NeverValidAgain, endedIsInvalid, OneReason, EndBeforeRelease, ReleaseOwnLease,
		expiredIsFinal, uniqueSessions, noStaleWin, passedDeadlineStays, oneInFlight, HandoverInOrder, OneTask, PairedCallbacks,
		NoUnwantedAttempt, oneTermPerLock, noStaleWrite, renewalEndsOlderTerms, ReachableStates,
		NameHasLeader, DroppedRenewal, QuickHandover, CallsReturn, NoUnusedLease, PartitionsOwned, ConstantCallRate, TickRunsOnce, NoTickLost, ScheduleRuns,
		FreeAfterReturn, LockIsWon, ServedInOrder, FewCallsPerLock, NoPlaceLeft, EvenShares, FewMoves, EventsTellHistory, LikeNew, LostLeaseNoticed, pauseAfterFailure, oneTimer, KeepsRhythm,
		TrueSnapshots, renewsInTime, NoNeedlessWait, TrueResults, FollowsPolicy, trueAnswers, OrderlyMember,
		SuccessIsFinal, NoFalseSuccess, WorkFinishes, FreshCheckpoint, RunDrains,
		KeptForItsTime, GoneStaysGone,
		PartitionsRun, SharesFollowWeights, PartitionsStay, NoIdleProcess, BlockerNamed, WithinLimit, WriterAlone, WaitersServed, WaiterNotPassed,
		RateHolds, TurnsCome, FallbacksEnd, WithinShare,
		PauseHolds, RequestRunsOnce, RequestsObeyed, CheapListening,
		SetCancelsNoRun, SetFollowsList, SetComesToRest, EditKeepsTicks, RunsWithinLimit,
		onlyHangsStall,
	}
}

// Violation is the error of a simulation that has violated an invariant.
type Violation struct {
	Invariant
	At     time.Duration // true time since the start of the simulation
	Step   uint64        // the number of messages and timers that actors had handled until then
	Detail string        // what happened, in one sentence
}

// Error returns the time, the invariant and what happened.
func (v *Violation) Error() string {
	return fmt.Sprintf("sim: at %v, step %d, invariant %d %q: %s", v.At, v.Step, v.Number, v.Name, v.Detail)
}

// Violate stops the simulation with a violation.
func (w *World) Violate(i Invariant, format string, args ...any) {
	w.Fail(&Violation{Invariant: i, At: time.Duration(w.now), Step: w.steps, Detail: fmt.Sprintf(format, args...)})
}
