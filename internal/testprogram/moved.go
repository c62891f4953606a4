// Package testprogram is empty; use internal/testkit/testprogram.
// The tests of released nested modules import this path, so their users' go mod tidy needs it.
package testprogram
