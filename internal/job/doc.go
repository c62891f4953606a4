// Package job keeps the records of jobs in notes, and carries the requests of operators to the
// processes that run those jobs. Its parts are actors, which the root package, schedules and the
// simulator start. ADRs 51, 54, 56 and 59 have the design.
//
// # Access to notes
//
//   - The batcher ([NewBatcher]) is one actor per client, through which the running jobs read and
//     write notes. It queues the calls in two lanes (lane.go), combines them (batch.go), removes
//     notes that are gone (sweeper.go), and makes new calls of Once wait for an overloaded store
//     (throttle.go). Permits, the members of groups and the list of jobs call the store directly.
//   - A note's actor ([NewNote]) locks one note and changes it by compare-and-swap. [NewAmend] uses
//     it for a single change.
//
// # Records of work
//
//   - [NewCheckpoint] keeps the checkpoint of a term. Its callers check [MaxCheckpoint].
//   - [NewOnce] is one call of Once. once_table.go has its states, once_throttle.go waits for the
//     throttle, once_read.go finds out whether the key is complete, and once_record.go records a
//     success. They reach the store through once_notes.go and once_basic.go.
//   - [NewSummarizer] writes the last results of each name of Once and of each task, for
//     operators. It also removes those of names whose kept keys have expired (cleaner.go and
//     cleanup.go).
//   - [NewStops] corrects the records of schedules that the program has stopped, and a [Budget]
//     spaces the writes of their repeated results.
//   - [RetryPolicy.FollowUp] decides whether and when a failed attempt is repeated.
//
// # Requests of operators
//
//   - [NewRequest] announces any change of a job's [Control], and then makes it. The type [Request]
//     is something else: one requested run in that control.
//   - The listener ([NewListener]) is one actor per client. It polls for announcements, and reads
//     the controls of the jobs that the client leads (listener_*.go). It writes back the pauses
//     that the store has lost.
//   - A [Gate] is the part of an election that obeys those controls (gate_controls.go), and
//     confirms that (gate_confirmer.go). A new job of a set has an [Inheritance] of pauses.
//
// # Stored formats
//
// Released versions read these, so they may only grow. They drop a field that they do not know when
// they rewrite a note. A write whose answer was lost is repeated, so a change must be harmless if it
// is applied twice: a maximum is, and a counter is not.
//
//	names.go, format_names.go  the names of leases
//	format_text.go             the size of errors and labels, and how they are shortened
//	checkpoint.go              checkpoints
//	deaths.go                  [Deaths], in the record of a schedule and in a request
//	copy.go                    the mark of an unfinished copy
//	kept.go, bucket.go         the record of a completed key, and the lists of fingerprints
//	format_summary.go          [Summary]
//	format_starts.go           [Starts]
//	format_period.go           the runs of a job with a period
//	format_recent.go           the last announcements of operators
//	format_tick.go             the last tick of a schedule
//	format_group.go            the partitions and members of a group
//	format_source.go           the line of a crontab
//	format_rate.go             the debt of a key of a limiter
//	control.go                 [Control], with control_request.go; control_size.go makes it fit, and
//	                           lists the fields that operators write
package job
