// Package job has what all kinds of jobs share: the names of their leases, the stored formats of
// their notes, and the rule for retries ([RetryPolicy.FollowUp]). It has no actor, and calls no store.
//
// The actors that read and write those notes are in the packages below it:
//
//	notestore   reads and writes notes for all of the others
//	throttle    makes new calls of Once wait while the store is behind
//	once        one call of Once
//	checkpoint  the checkpoint of a term
//	summary     the last results of Once and of tasks, for operators
//	operator    carries the requests of operators to the leaders of jobs
//	crashloop   slows a task that keeps killing its process
//	purge       deletes the records of jobs that have left a set
//
// # Stored formats
//
// Released versions read these, so they may only grow. They drop a field that they do not know when
// they rewrite a note. A write whose answer was lost is repeated, so a change must be harmless if it
// is applied twice: a maximum is, and a counter is not.
//
//	names.go, format_names.go  the names of leases
//	format_text.go             the size of errors and labels, and how they are shortened
//	format_checkpoint.go       checkpoints
//	deaths.go                  [Deaths], in the record of a schedule and in a request
//	copy.go                    the mark of an unfinished copy
//	kept.go, bucket.go         the record of a completed key, and the lists of fingerprints
//	format_summary.go          [Summary]
//	format_starts.go           [Starts]
//	format_period.go           the runs of a job with a period
//	format_tick.go             the last tick of a schedule
//	format_group.go            the partitions and members of a group
//	format_source.go           the line of a crontab
//	format_rate.go             the debt of a key of a limiter
//	control.go                 [Control], with control_request.go; control_size.go makes it fit, and
//	                           lists the fields that operators write
//	switches.go                whether a job is paused, by its own control and that of its set or group
//	line_edit.go               the pause that an edited line of a crontab takes over
package job
