package backend

import "time"

// MigrateOptions are the options of MigrateURL, the function with which the package of each store
// brings stored data up to date.
//
// A store without SQL withholds leases while it is empty or may have lost some. A migration does not
// shorten that time, so it is safe at each start. It waits until the store grants leases to a client
// with the default lease duration, or with that of max_lease. If its context ends, or has a deadline
// before that, the error is a [*WithheldError] that also matches the error of the context.
type MigrateOptions struct {
	// DryRun lists the steps that are needed, changes nothing, and does not wait.
	DryRun bool
	// New declares that no client has ever used the namespace, so that it grants leases immediately.
	// Set it only when you create a namespace: a store that has just lost its data looks the same,
	// and a lease there could get two holders. SQL databases ignore it.
	New bool
	// OnWait is called with the remaining time when the migration begins to wait, and again if the
	// wait gets longer. If it is nil, the migration logs that to slog.Default().
	OnWait func(remaining time.Duration)
}

// Migration is the result of comparing what is installed at a store with what this program needs.
type Migration struct {
	// Steps describes each change that was made, or that a dry run would make, such as "create the
	// table queue". If it and Skipped are empty, the store was up to date.
	Steps []string
	// Skipped describes each change that was left out without an error, for example because the
	// user may not make it. The driver logs the reason.
	Skipped []string
}

// StepDeclaresNew ends the step that [MigrateOptions.New] adds to the migration of an empty store.
const StepDeclaresNew = "new, so that it grants leases immediately"
