// Package operator carries the requests of operators, such as a pause, to the leaders of jobs
// (ADR 56). A request changes the job's [job.Control], and passes three actors:
//
//  1. In the operator's process, [NewRequest] announces the change, and then makes it. recent.go has
//     the stored list of the last announcements.
//  2. Each client has one listener ([NewListener], listener_*.go). It polls for announcements, and
//     reads the controls of the jobs that the client leads. It writes back the pauses that the store
//     has lost.
//  3. The [Gate] of the job's election obeys that control (gate_controls.go), and confirms that it
//     does (gate_confirmer.go).
package operator
