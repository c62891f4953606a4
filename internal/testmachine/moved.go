// Package testmachine is empty; use internal/testkit/testmachine.
// The tests of released nested modules import this path, so their users' go mod tidy needs it.
package testmachine
