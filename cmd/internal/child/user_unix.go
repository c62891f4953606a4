//go:build linux || darwin

package child

import (
	"os/exec"
	"syscall"
)

// RunAs makes cmd run as the user. A nil user changes nothing.
func RunAs(cmd *exec.Cmd, u *User) error {
	if u != nil {
		credential := &syscall.Credential{Uid: u.UID, Gid: u.GID, Groups: u.Groups}
		cmd.SysProcAttr = &syscall.SysProcAttr{Credential: credential}
	}
	return nil
}
