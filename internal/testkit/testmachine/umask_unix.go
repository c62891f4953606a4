//go:build unix

package testmachine

import "syscall"

// UseDefaultUmask sets the umask 022: other users may read new files, but not write them.
func UseDefaultUmask() { syscall.Umask(0o022) }
