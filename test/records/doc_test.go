// Package records_test tests Once, checkpoints and the requests of operators through the API, and
// reads what they leave in the store.
package records_test
