//go:build unix && !linux

package servers

import "syscall"

// killWithParent does nothing: only Linux can do that. Elsewhere a server survives a test that is killed.
func killWithParent(*syscall.SysProcAttr, syscall.Signal) {}
