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
// Each part is a type with its own file and invariant. No part calls another one.
//
//	timetable      when the next tick is due; a [Plan] does the arithmetic
//	attempts       the [Record]: how far the last tick has come, and how runs have ended
//	runner         the run that is under way, and its timeout
//	tickNote       the last tick of a durable schedule, at the store
//	recorder       the Record, at the store
//	reporter       the same for a schedule that is not durable, in the background
//	orders         what operators want: a pause, or a run
//	requests       the attempts of requested runs, at the store
//	retryHandover  the step-down that lets a different process make a retry
//
// The pure function followUp decides what follows an attempt, for ticks and for requests.
//
// The type schedule moves through [Table], and connects the parts. Start reading at schedule.go,
// which begins and ends terms. run_tick.go has the steps from a tick to its result, and
// run_request.go has those of a requested run. run_skip.go leaves out what has passed in a pause.
package schedule
