// Package rapidseed is empty; use internal/testkit/testseed/rapidseed.
// The tests of released nested modules import this path, so their users' go mod tidy needs it.
package rapidseed
