//go:build !linux

package runner

// awaitSignalHandlers does nothing, because only Linux shows the signals that are on their way.
func awaitSignalHandlers() {}
