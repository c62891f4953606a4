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

// Detach makes cmd run in a new session, which has no controlling terminal. Call it after [RunAs].
func Detach(cmd *exec.Cmd) {
	if cmd.SysProcAttr == nil {
		cmd.SysProcAttr = new(syscall.SysProcAttr)
	}
	cmd.SysProcAttr.Setsid = true
}
