// Package summary writes the last results of each name of Once and of each task, for operators.
//
// [NewSummarizer] returns its actor. It also notices when a failed task works again (recovery.go),
// and removes the summaries of names whose kept keys have expired (cleaner.go and cleanup.go).
package summary
