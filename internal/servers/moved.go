// Package servers is empty; use internal/testkit/servers.
// The tests of released nested modules import this path, so their users' go mod tidy needs it.
package servers
