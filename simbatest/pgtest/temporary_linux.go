package pgtest

import (
	"os"
	"syscall"
)

// serverAttributes makes the server end even if the test is killed. PostgreSQL refuses to run as
// root, so root gives the server and its folder to an unprivileged user.
func serverAttributes(folder string) (*syscall.SysProcAttr, error) {
	const unprivileged = 65534
	attributes := &syscall.SysProcAttr{Pdeathsig: syscall.SIGQUIT}
	if os.Geteuid() != 0 {
		return attributes, nil
	}
	attributes.Credential = &syscall.Credential{Uid: unprivileged, Gid: unprivileged}
	return attributes, os.Chown(folder, unprivileged, unprivileged)
}
