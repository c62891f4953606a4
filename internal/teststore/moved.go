// Package teststore is empty; use internal/testkit/teststore.
// The tests of released nested modules import this path, so their users' go mod tidy needs it.
package teststore
