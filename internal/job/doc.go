// Package job keeps the records of jobs in notes, and carries the requests of operators to the
// processes that run those jobs. Its parts are actors, which the root package and the simulator
// start. ADRs 51, 54, 56 and 59 have the design.
//
// # Access to notes
//
//   - The batcher ([NewBatcher]) is one actor per client, through which all calls for notes go. It
//     queues them in two lanes (lane.go), combines them (batch.go), removes notes that are gone
//     (sweeper.go), and makes new calls of Once wait for an overloaded store (throttle.go).
//   - A note's actor ([NewNote]) locks one note and changes it by compare-and-swap. [NewAmend] uses
//     it for a single change.
//
// # Records of work
//
//   - [NewCheckpoint] keeps the checkpoint of a term.
//   - [NewOnce] is one call of Once. once_table.go has its states, once_read.go finds out whether
//     the key is complete, and once_record.go records a success.
//   - [NewSummarizer] writes the last results of each name of Once, for operators. It also
//     removes those of names whose kept keys have expired (cleaner.go and cleanup.go).
//
// # Requests of operators
//
//   - [NewRequest] announces a change of a job's [Control], and then makes it.
//   - The listener ([NewListener]) is one actor per client. It polls for announcements, and reads
//     the controls of the jobs that the client leads.
//   - A [Gate] is the part of an election that obeys those controls (gate_controls.go), and
//     confirms that (gate_confirmer.go).
//
// # Stored formats
//
// Released versions read these, so they may only grow: the names of leases (names.go), checkpoints
// (checkpoint.go), the two records of completed keys (bucket.go and kept.go), [Summary] and
// [Control].
package job
