// Package testclock is empty; use internal/testkit/testclock.
// The tests of released nested modules import this path, so their users' go mod tidy needs it.
package testclock
