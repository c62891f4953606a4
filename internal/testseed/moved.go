// Package testseed is empty; use internal/testkit/testseed.
// The tests of released nested modules import this path, so their users' go mod tidy needs it.
package testseed
