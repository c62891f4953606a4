// Package testprocess is empty; use internal/testkit/testprocess.
// The tests of released nested modules import this path, so their users' go mod tidy needs it.
package testprocess
