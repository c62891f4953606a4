//go:build !windows

package sqlite

import "os"

// statFile returns a description for [os.SameFile].
func statFile(path string) (os.FileInfo, error) { return os.Stat(path) }
