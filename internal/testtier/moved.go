// Package testtier is empty; use internal/testkit/testtier.
// The tests of released nested modules import this path, so their users' go mod tidy needs it.
package testtier
