//go:build !linux

package child

// AdoptOrphans does nothing, since only Linux has subreapers.
func AdoptOrphans() {}
