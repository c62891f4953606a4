// Package ratio is empty; use internal/testkit/ratio.
// The tests of released nested modules import this path, so their users' go mod tidy needs it.
package ratio
