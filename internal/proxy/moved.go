// Package proxy is empty; use internal/testkit/proxy.
// The tests of released nested modules import this path, so their users' go mod tidy needs it.
package proxy
