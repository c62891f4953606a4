//go:build !unix

package testmachine

// UseDefaultUmask does nothing, because this system has no umask.
func UseDefaultUmask() {}
