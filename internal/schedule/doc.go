// Package schedule is part of Simba's engine. Programs use simba.Client.Schedule instead, and
// package schedule/jobs to list and control their jobs.
//
// A schedule runs a function again and again while its client leads: with a pause between two
// runs, at a fixed rate, or by a cron expression. It is an actor between an election and its host.
// To the election it behaves like the host, with a task that runs for the whole term. To the host
// it behaves like the election, and starts the task once for each tick.
//
// # Parts
//
// Each part is a type with its own file and invariant, and has the rules for what it keeps. No part
// calls another one; they share the configuration, the term and the clocks (env.go).
//
//	timetable.go       when the next tick is due; a [Plan] does the arithmetic
//	attempts.go        the [Record] of a tick: its attempts, the limits of a retry, and the results
//	requests.go        the same for requested runs, in the job's control
//	limiter.go         the permit that an attempt may need
//	runner.go          the run that is under way, and whether it ignores its timeout
//	notes.go           the Record of a durable schedule at the store, and the step that waits for it
//	notes_tick.go      the same for its last tick
//	reporter.go        the Record of a schedule that is not durable, written in the background
//	stop.go            its last write after Stop: a removal, or a shutdown
//	orders.go          what operators want: a pause, or a run
//	memory.go          the last notes that the process knows, for a store that loses them
//	retry_handover.go  the step-down that lets a different process make a retry
//
// The pure function [job.RetryPolicy.FollowUp] has the back-off and the count of attempts, which
// ticks and requests share. A limit that depends on the time, such as when a run is too late, is
// chosen in attempts.go or requests.go, which pass it on. followup.go announces the decision.
// deaths.go decides whether a run without a result has died with its process. late.go has the rule
// for the order of missed ticks, and open_failure.go the one for how long a failure counts.
//
// # Steps
//
// The type schedule moves through [Table], and calls the parts in the right order. schedule.go passes
// each message to its step. Start reading at steps_tick.go.
//
//	steps_begin.go     from the start of a term to its first tick
//	steps_tick.go      from a tick to its result
//	steps_end.go       from a cancellation to the end of the term
//	steps_timeout.go   a run that has not returned in time
//	steps_request.go   from a request to its result
//	steps_order.go     waiting for the late ticks of other jobs, which backlog.go keeps
//	steps_permit.go    waiting for a permit, before a tick or a request
//	steps_drain.go     letting a run finish, or stop early, in a handover
//	steps_shutdown.go  recording that the process of a run is about to end
//	steps_skip.go      leaving out what has passed in a pause
//	steps_doubt.go     continuing after a loss of records, without a tick that may have had a run
//	steps_pause.go     continuing the pause of Every from the last leader
//	steps_stop.go      removing a job that is durable only by default
//	steps_delay.go     showing operators an initial delay
//	steps_capacity.go  leaving a replica that leads too many jobs of its set
//	steps_resting.go   staying away from a replica that has stalled, and returning to it
//
// # Plans
//
// plan.go has the options and the arithmetic of ticks, and defaults.go has what a schedule gets
// without options. edit.go has the rule for changed times: it
// applies edits to the Record, and finds where to continue. when.go, cron.go, calendar.go and
// relative.go parse times. result_record.go has the stored format of the Record, and config.go has
// the actor's configuration. comparer.go reads the records of other leaders, and finds those with
// different times.
package schedule
