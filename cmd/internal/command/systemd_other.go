//go:build !linux

package command

import "os"

// isJournal returns false, because only Linux has systemd.
func isJournal(*os.File) bool { return false }
