//go:build !unix

package servers

import "os/exec"

// setUser and chownFolder do nothing on systems without a root user.
func setUser(*exec.Cmd, serverSpec) error { return nil }

func chownFolder(string, bool) error { return nil }
