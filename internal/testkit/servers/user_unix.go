//go:build unix

package servers

import (
	"fmt"
	"os"
	"os/exec"
	"os/user"
	"strconv"
	"syscall"
)

// unprivilegedUser runs the servers that refuse to run as root, if the test runs as root.
const unprivilegedUser = "nobody"

// setUser makes the command run as another user if the server refuses to run as root.
func setUser(cmd *exec.Cmd, spec serverSpec) error {
	cmd.SysProcAttr = &syscall.SysProcAttr{}
	killWithParent(cmd.SysProcAttr, spec.stopSignal.(syscall.Signal))
	if !spec.unprivileged || os.Geteuid() != 0 {
		return nil
	}
	uid, gid, err := unprivilegedIDs()
	if err != nil {
		return err
	}
	cmd.SysProcAttr.Credential = &syscall.Credential{Uid: uint32(uid), Gid: uint32(gid)}
	return nil
}

// chownFolder changes the owner of the folder to the user that setUser chooses.
func chownFolder(dir string, unprivileged bool) error {
	if !unprivileged || os.Geteuid() != 0 {
		return nil
	}
	uid, gid, err := unprivilegedIDs()
	if err != nil {
		return err
	}
	return os.Chown(dir, uid, gid)
}

func unprivilegedIDs() (uid, gid int, err error) {
	u, err := user.Lookup(unprivilegedUser)
	if err != nil {
		return 0, 0, fmt.Errorf("the server refuses to run as root, and no other user was found: %w", err)
	}
	if uid, err = strconv.Atoi(u.Uid); err != nil {
		return 0, 0, err
	}
	gid, err = strconv.Atoi(u.Gid)
	return uid, gid, err
}
